//! `ailurus security`, TLS between brokers, and the reloading of certificates.

use std::fs;
use std::os::unix::fs::{PermissionsExt, symlink};
use std::path::{Path, PathBuf};
use std::process::Command;

use ailurus_security::tls::{Pem, TlsIdentity};

use super::{Site, until_health, words};
use crate::support::{BINARY, Broker, fresh, until};

/// The directory of a CA.
struct Ca(PathBuf);

impl Ca {
    fn init(name: &str, hosts: &str) -> Ca {
        let ca = Ca(fresh(name));
        ca.run(&format!("init {hosts}")).unwrap();
        ca
    }

    fn run(&self, line: &str) -> Result<(), String> {
        let output = Command::new(BINARY).arg("security").args(words(line)).arg("--dir").arg(&self.0).output().unwrap();
        if output.status.success() { Ok(()) } else { Err(String::from_utf8(output.stderr).unwrap()) }
    }

    fn text(&self, file: &str) -> String {
        fs::read_to_string(self.0.join(file)).unwrap()
    }

    /// Returns the flags of a broker that requires TLS, with the keystore in `holder`.
    fn flags(&self, holder: &str) -> String {
        let dir = self.0.display();
        format!(
            "-s cluster.ssl.mode=require -s cluster.ssl.principals=CN=*,OU=brokers \
             -s ssl.keystore.location={dir}/{holder}/keystore.pem -s ssl.truststore.location={dir}/ca.pem"
        )
    }
}

fn until_logged(log: &Path, text: &str) {
    until(text, || fs::read_to_string(log).unwrap().contains(text));
}

fn metric(broker: &Broker, name: &str) -> f64 {
    let (page, start) = (broker.get("/metrics"), format!("ailurus_tls_{name}{{listener=\"cluster\"}} "));
    page.lines().find_map(|line| line.strip_prefix(&start)).unwrap().parse().unwrap()
}

#[test]
fn keys_are_private_and_only_replaced_on_request() {
    let ca = Ca::init("ca-files", "a.example,10.0.0.1 ::1");
    let mode = |file: &str| fs::metadata(ca.0.join(file)).unwrap().permissions().mode() & 0o077;
    for private in
        ["", "ca.key", "brokers/a.example/keystore.pem", "clients/admin/keystore.pem", "clients/admin/key.pem"]
    {
        assert_eq!(mode(private), 0, "{private}");
    }
    let before = ["ca.key", "brokers/a.example/keystore.pem"].map(|file| ca.text(file));
    for (line, refusal) in [
        ("init b.example", "ca.key exists already"),
        ("issue-broker b.example a.example", "keystore.pem exists already"),
        ("issue-broker --renew a.example b.example", "does not exist"),
        ("issue-broker b.example b.example", "named twice"),
        ("issue-broker b.example:9092", "leave out the port"),
        ("issue-client ../x", "letters, digits"),
        ("issue-client x,OU=brokers", "letters, digits"),
    ] {
        let said = ca.run(line).unwrap_err();
        assert!(said.contains(refusal), "{line}: {said}");
    }
    assert_eq!(["ca.key", "brokers/a.example/keystore.pem"].map(|file| ca.text(file)), before);
    assert!(!ca.0.join("brokers/b.example").exists());

    ca.run("issue-broker --renew a.example").unwrap();
    assert!(ca.text("brokers/a.example/keystore.pem") != before[1] && mode("brokers/a.example/keystore.pem") == 0);
    let renewed = Pem::new("keystore", ca.text("brokers/a.example/keystore.pem").into());
    assert_eq!(TlsIdentity::parse(&renewed, &renewed).unwrap().certificate().hosts, ["a.example", "10.0.0.1"]);
    ca.run("issue-broker b.example --installed-at /etc/ailurus").unwrap();
    let settings = ca.text("brokers/b.example/server.properties");
    assert!(settings.contains("=a.example:7092,[::1]:7092\n") && settings.contains("=/etc/ailurus/keystore.pem\n"));
}

#[test]
fn mistakes_in_the_settings_of_tls_stop_the_start() {
    let (ca, site) = (Ca::init("ca-mistakes", "a b"), Site::new(20, 1));
    let dir = ca.0.display();
    for (more, text) in [
        ("ssl.keystore.location=".to_owned(), "`ailurus security init`"),
        (
            "ssl.keystore.location=/missing.pem".to_owned(),
            "ssl.keystore.location: cannot read /missing.pem: no such file",
        ),
        (format!("cluster.ssl.truststore.location={dir}"), "cluster.ssl.truststore.location: cannot read"),
        ("ssl.keystore.type=JCEKS".to_owned(), "keytool -importkeystore"),
        ("ssl.truststore.type=pkcs11".to_owned(), "must be JKS, PKCS12 or PEM"),
        (format!("ssl.keystore.key.location={dir}/brokers/b/keystore.pem"), "does not belong to the certificate"),
        (format!("ssl.keystore.location={dir}/clients/admin/keystore.pem"), "`CN=admin` is not that of a broker"),
        ("ssl.truststore.location=".to_owned(), "cluster.ssl.mode needs the CAs"),
        ("ssl.truststore.certificates=x".to_owned(), "not both"),
    ] {
        site.ends(1, &format!("{} -s {more}", ca.flags("brokers/a")), 64, text);
    }
    let unprotected = format!("{} -s security.inter.broker.protocol=SSL", site.flags(1, 1));
    site.ends(1, &unprotected, 64, "set cluster.ssl.mode=require");
}

#[test]
fn brokers_found_and_join_with_tls_and_nobody_else_does() {
    let (ca, site) = (Ca::init("ca-cluster", "one two"), Site::new(21, 2));
    let flags = |id: u16, holder: &str| format!("{} {}", site.flags(id, id), ca.flags(holder));
    let launch = |id: u16, holder: &str| Broker::launch(&site.dir(id), &words(&flags(id, holder)));
    let [one, two] = [launch(1, "brokers/one"), launch(2, "brokers/two")].map(Broker::ready);
    ca.run("issue-broker three").unwrap();
    let _three = launch(3, "brokers/three").ready();
    until_health(&one, "\nhealthy: 3 brokers");
    one.out(&words("topic create t -r 3"));
    let record = "x".repeat(700_000) + "\n";
    one.feed(&words("produce t"), &record);
    assert!(two.out(&words("consume t --exit-at-end")) == record);

    let log = site.dir.join("stranger.log");
    let _plain = Broker::begin_with_log(&log, &site.dir(4), &words(&site.flags(4, 4)));
    until_logged(&log, "the broker requires TLS on this port");
    assert_eq!(one.json(&words("cluster info"))["members"].as_array().unwrap().len(), 3);
}

#[test]
fn changed_files_are_reloaded_unless_they_are_wrong() {
    const DAY: f64 = 86_400.0;
    let ca = Ca::init("ca-reload", "old --days 10");
    ca.run("issue-broker new --days 20").unwrap();
    // Kubernetes replaces the files of a secret by replacing a link to their directory.
    let link_to = |target: &str| {
        symlink(target, ca.0.join("next")).unwrap();
        fs::rename(ca.0.join("next"), ca.0.join("current")).unwrap();
    };
    link_to("brokers/old");
    let log = ca.0.join("log");
    let broker = Broker::with_log("info", &log, &ca.0.join("data"), &words(&ca.flags("current")));
    let expiry = || metric(&broker, "certificate_expiry_timestamp_seconds");
    let (first, keystore) = (expiry(), ca.text("brokers/old/keystore.pem"));

    fs::write(ca.0.join("current/keystore.pem"), &keystore[..keystore.len() - 100]).unwrap();
    until("the reload fails", || metric(&broker, "reload_failing") == 1.0);
    until_logged(&log, "damaged or incomplete");
    assert_eq!(expiry(), first);

    link_to("brokers/new");
    until("the reload succeeds", || metric(&broker, "reload_failing") == 0.0);
    assert_eq!(((expiry() - first) / DAY).round(), 10.0);
}

#[test]
fn a_certificate_that_expires_soon_is_announced() {
    let key = rcgen::KeyPair::generate().unwrap();
    let mut params = rcgen::CertificateParams::default();
    let now = std::time::UNIX_EPOCH.elapsed().unwrap();
    params.not_after = rcgen::date_time_ymd(1970, 1, 2) + now;
    let certificate = params.self_signed(&key).unwrap().pem();
    let dir = fresh("ca-expiry");
    fs::create_dir_all(&dir).unwrap();
    let settings = [
        "cluster.ssl.mode=accept".to_owned(),
        format!("ssl.keystore.key={}", key.serialize_pem()),
        format!("ssl.keystore.certificate.chain={certificate}"),
        format!("ssl.truststore.certificates={certificate}"),
    ];
    let flags: Vec<&str> = settings.iter().flat_map(|setting| ["-s", setting]).collect();
    let _broker = Broker::with_log("warn", &dir.join("log"), &dir.join("data"), &flags);
    until_logged(&dir.join("log"), "a certificate expires soon");
}
