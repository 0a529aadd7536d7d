//! The files of a CA's directory, and their content.
//!
//! ```text
//! ca.pem  ca.key  seeds
//! brokers/HOST/   ca.pem  keystore.pem  server.properties
//! clients/NAME/   ca.pem  keystore.pem  cert.pem  key.pem  client.properties
//!                 librdkafka.properties
//! ```

use std::path::PathBuf;

use super::authority::{Authority, Issued};
use super::holder::{ADMIN, BROKER_UNIT, Holder};

pub(super) const CA_CERTIFICATE: &str = "ca.pem";
pub(super) const CA_KEY: &str = "ca.key";
/// The key and the certificate of a holder.
pub(super) const KEYSTORE: &str = "keystore.pem";
/// The hosts of the first brokers, one per line.
pub(super) const SEEDS: &str = "seeds";

/// The usual port of Kafka with TLS.
const CLIENT_PORT: u16 = 9093;
const CLUSTER_PORT: u16 = 7092;

/// A file that is to be written.
pub(super) struct PlannedFile {
    pub(super) path: PathBuf,
    pub(super) text: String,
    pub(super) kind: FileContentKind,
}

/// The kind of a file's content.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum FileContentKind {
    /// Contains a private key, so only its owner may read it.
    Key,
    /// A certificate, which is renewed with its key.
    Certificate,
    /// Settings and trusted CAs, which an operator may have changed.
    Settings,
}

/// The places of all files.
pub(super) struct CertificateLayout {
    pub(super) dir: PathBuf,
    /// The directory in which each holder will find its files, if they are copied.
    pub(super) installed_at: Option<PathBuf>,
    pub(super) seeds: Vec<String>,
}

impl CertificateLayout {
    pub(super) fn dir_of(&self, holder: &Holder) -> PathBuf {
        self.dir.join(format!("{}s", holder.kind())).join(holder.name())
    }

    /// Returns the path of the holder's main file of settings.
    pub(super) fn settings_of(&self, holder: &Holder) -> String {
        let name = if matches!(holder, Holder::Broker(_)) { "server.properties" } else { "client.properties" };
        self.dir_of(holder).join(name).display().to_string()
    }

    pub(super) fn of_authority(&self, authority: &Authority) -> Vec<PlannedFile> {
        let file = |name: &str, text, kind| PlannedFile { path: self.dir.join(name), text, kind };
        vec![
            file(CA_KEY, authority.key(), FileContentKind::Key),
            file(CA_CERTIFICATE, authority.certificate.clone(), FileContentKind::Certificate),
            file(SEEDS, self.seeds.join("\n") + "\n", FileContentKind::Settings),
        ]
    }

    pub(super) fn of_holder(&self, holder: &Holder, issued: &Issued, authority: &Authority) -> Vec<PlannedFile> {
        let dir = self.dir_of(holder);
        let file = |name: &str, text, kind| PlannedFile { path: dir.join(name), text, kind };
        let installed = self.installed_at.as_ref().unwrap_or(&dir).display().to_string();
        let mut files = vec![
            file(KEYSTORE, issued.key.clone() + &issued.certificate, FileContentKind::Key),
            file(CA_CERTIFICATE, authority.certificate.clone(), FileContentKind::Settings),
        ];
        match holder {
            Holder::Broker(hosts) => {
                files.push(file(
                    "server.properties",
                    self.for_broker(&hosts[0], &installed),
                    FileContentKind::Settings,
                ));
            }
            Holder::Client(_) => files.extend([
                file("key.pem", issued.key.clone(), FileContentKind::Key),
                file("cert.pem", issued.certificate.clone(), FileContentKind::Certificate),
                file("client.properties", self.connection() + &stores(&installed), FileContentKind::Settings),
                file(
                    "librdkafka.properties",
                    self.connection() + &for_librdkafka(&installed),
                    FileContentKind::Settings,
                ),
            ]),
        }
        files
    }

    fn for_broker(&self, host: &str, dir: &str) -> String {
        format!(
            "# Clients need a certificate of the CA. CN=NAME is the user NAME.\n\
             listeners=SSL://{}\n\
             {}\
             ssl.client.auth=required\n\
             ssl.principal.mapping.rules=RULE:^CN=([^,]*)$/$1/,DEFAULT\n\
             \n\
             # Other users may do nothing until ACLs allow it.\n\
             authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
             super.users=User:{ADMIN}\n\
             \n\
             # Only brokers may use the port for brokers.\n\
             cluster.listener={}\n\
             cluster.seeds={}\n\
             cluster.ssl.mode=require\n\
             cluster.ssl.principals=CN=*,OU={BROKER_UNIT}\n",
            address(host, CLIENT_PORT),
            stores(dir),
            address(host, CLUSTER_PORT),
            self.addresses(CLUSTER_PORT),
        )
    }

    /// Returns the settings that all kinds of clients share.
    fn connection(&self) -> String {
        format!("bootstrap.servers={}\nsecurity.protocol=SSL\n", self.addresses(CLIENT_PORT))
    }

    fn addresses(&self, port: u16) -> String {
        self.seeds.iter().map(|host| address(host, port)).collect::<Vec<_>>().join(",")
    }
}

/// Returns the stores of a broker or of a Java client.
fn stores(dir: &str) -> String {
    let dir = dir.replace('\\', "\\\\");
    format!(
        "ssl.keystore.type=PEM\nssl.keystore.location={dir}/{KEYSTORE}\n\
         ssl.truststore.type=PEM\nssl.truststore.location={dir}/{CA_CERTIFICATE}\n"
    )
}

fn for_librdkafka(dir: &str) -> String {
    format!(
        "ssl.ca.location={dir}/{CA_CERTIFICATE}\nssl.certificate.location={dir}/cert.pem\n\
         ssl.key.location={dir}/key.pem\n"
    )
}

fn address(host: &str, port: u16) -> String {
    if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") }
}
