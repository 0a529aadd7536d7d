//! Tests of `ailurus profile`, and of commands that use a profile.

use std::fs;
use std::os::unix::fs::PermissionsExt;

use serde_json::json;

use super::secured::{Home, PASSWORD};
use super::{text, words};
use crate::support::interface::check_json;
use crate::support::{BINARY, Broker};

#[test]
fn profiles_are_created_changed_selected_and_deleted() {
    let home = Home::new("profiles-file");
    home.says("profile list", 0, "no profiles");
    assert!(!home.dir.join("ailurus").exists());
    check_json("profile create", &[&home.json("profile create dev -b localhost:1")]);
    home.create_profile("prod -b localhost:2,localhost:3 --tls");
    let list = home.json("profile list");
    check_json("profile list", &[&list]);
    assert_eq!(
        list[1],
        json!({ "profile": "prod", "current": true, "bootstrap": "localhost:2,localhost:3", "user": "root" })
    );
    home.says("profile show", 0, "sasl-password  [hidden]");
    check_json("profile show", &[&home.json("profile show")]);
    let file = home.dir.join("ailurus/profiles.json");
    assert_eq!(fs::metadata(&file).unwrap().permissions().mode() & 0o777, 0o600);

    fs::write(home.dir.join("password"), PASSWORD).unwrap();
    check_json("profile set", &[&home.json("profile set --sasl-password-file password --unset tls,bootstrap")]);
    let path = home.dir.canonicalize().unwrap().join("password");
    assert_eq!(home.json("profile show")["options"], json!({ "sasl-user": "root", "sasl-password-file": path }));
    assert!(!fs::read_to_string(&file).unwrap().contains(PASSWORD));
    check_json("profile use", &[&home.json("profile use dev")]);
    for (line, name) in [
        ("profile show", "dev"),
        ("AILURUS_PROFILE=prod profile show", "prod"),
        ("AILURUS_PROFILE=prod profile show --profile dev", "dev"),
    ] {
        assert_eq!(home.json(line)["profile"], name, "{line}");
    }

    let before = fs::read(&file).unwrap();
    for (line, code, part) in [
        ("profile create dev", 2, "already exists"),
        ("profile create none", 2, "reserved"),
        ("profile create ../x", 2, "1 to 64 characters"),
        ("profile create x -b a:b", 2, "not an address"),
        ("profile create x -b ann:XYZZY@a:1", 2, "no user or password"),
        ("profile create x --admin-addr https://ann:XYZZY@a:1", 2, "write HOST:PORT"),
        ("profile create x --tls-ca missing", 5, "cannot read missing"),
        ("profile create x --sasl-password-file /dev/stdin", 2, "not a regular file"),
        ("profile create x --sasl-mechanism NTLM", 2, "not supported"),
        ("profile create x --password-stdin", 2, "is empty"),
        ("profile set sasl-password=XYZZY", 2, "are flags"),
        ("profile set dev", 2, "nothing to change"),
        ("profile use prd", 2, "did you mean `prod`?"),
        ("topic list --profile other", 2, "profile `other` does not exist"),
    ] {
        home.says(line, code, part);
    }
    assert_eq!(fs::read(&file).unwrap(), before);
    check_json("profile delete", &[&home.json("profile delete dev")]);
    home.says("profile show", 2, "no profile is selected");

    let saved = format!("\u{feff}{}", text(&before).replace('\n', "\r\n"));
    fs::write(&file, saved).unwrap();
    home.says("profile show", 0, "localhost:1");
    fs::write(&file, format!("{{\"profiles\":{{\"a\":{{\"sasl-password\":\"{PASSWORD}")).unwrap();
    home.says("profile create x", 2, "profiles.json: it is not JSON");
}

#[test]
fn commands_that_run_at_the_same_time_lose_no_profile() {
    let home = Home::new("profiles-race");
    let create = |number| home.command(BINARY).args(["profile", "create", &format!("p{number}")]).spawn().unwrap();
    for child in (0..8).map(create).collect::<Vec<_>>() {
        assert!(child.wait_with_output().unwrap().status.success());
    }
    assert_eq!(home.json("profile list").as_array().unwrap().len(), 8);
}

#[test]
fn credentials_go_only_to_the_addresses_of_their_profile() {
    let home = Home::new("profiles-use");
    let (broker, secured) = home.start_broker(&[]);
    let admin = broker.banner["admin"].as_str().unwrap();
    broker.out(&words("topic create orders"));
    home.create_profile(&format!("prod -b {secured} --admin-addr {admin}"));
    home.says("topic list", 0, "orders");
    home.says(&format!("topic list -b {secured}"), 0, "orders");
    home.says("AILURUS_SASL_PASSWORD=wrong topic list", 1, "authentication");
    home.says("topic list --sasl-user bob", 2, "needs a password");
    home.says("topic delete order*", 2, "with all its records (profile `prod`)");
    home.says("probe ready", 0, "yes");
    assert!(!text(&home.run("probe safe-to-restart", "").stderr).contains("AILURUS_SASL_USER"));

    // The same broker under another name would accept the credentials, if it got them.
    let alias = secured.replace("127.0.0.1", "localhost");
    fs::write(home.dir.join("other.properties"), format!("bootstrap.servers={alias}")).unwrap();
    for line in [
        format!("topic list -b {alias}"),
        format!("topic list -b {alias},{secured} --profile prod"),
        format!("AILURUS_BOOTSTRAP={alias} topic list"),
        "topic list --command-config other.properties".to_owned(),
        format!("topic list -b {secured} --profile none"),
    ] {
        home.says(&line, 1, "requires SASL");
    }
    let line = format!("probe safe-to-restart --admin-addr {}", admin.replace("127.0.0.1", "localhost"));
    home.says(&line, 1, "set AILURUS_SASL_USER");

    home.says("profile set --tls", 0, "changed profile prod");
    let output = home.run(&format!("topic delete order* -b {}", broker.address()), "");
    assert!(text(&output.stderr).contains("with all its records\n"), "{output:?}");
}

#[test]
fn a_broker_ignores_the_variable_for_profiles() {
    let home = Home::new("profiles-start");
    let broker = Broker::with_environment(&[("AILURUS_PROFILE", "missing")], &home.dir.join("data"), &[]);
    assert_eq!(broker.out(&words("topic list")), "no topics\n");
}
