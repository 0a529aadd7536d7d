//! Tests of principals, of their user names, and of the settings that name them.

use crate::kerberos::acceptor::{AcceptorSettings, LocalNameRules};
use crate::kerberos::client::Krb5ConfigReader;
use crate::kerberos::name::KerberosName;

fn rules(text: &str) -> Result<LocalNameRules, String> {
    LocalNameRules::parse(&Vec::from_iter(text.split_terminator(',').map(str::to_owned)))
}

#[test]
fn names_are_parsed_and_shown_with_escapes() {
    for (text, shown) in [("a", "a@R"), ("a/b@S", "a/b@S"), (r"a\@b\/c", r"a\@b\/c@R"), ("ä\n", r"ä\n@R")] {
        assert_eq!(KerberosName::parse(text, Some("R")).unwrap().to_string(), shown);
    }
    for text in ["", "a", "a@", "@R", "a//b@R", "a@R@S", "a@R\\"] {
        assert!(KerberosName::parse(text, None).is_err(), "{text}");
    }
}

#[test]
fn rules_give_the_names_that_kafka_gives() {
    for (text, principal, expected) in [
        ("DEFAULT", "Ann@R", Some("Ann")),
        ("DEFAULT", "app/host@R", Some("app")),
        ("DEFAULT", "ann@r", None),
        ("DEFAULT", "ann@OTHER", None),
        ("DEFAULT", "a/b/c@R", None),
        ("RULE:[1:$1]", "ann@OTHER", Some("ann")),
        ("RULE:[1:$1]", "ann/admin@R", None),
        ("RULE:[2:$2-$1.$0]/L", "App/Host@R", Some("host-app.r")),
        ("RULE:[1:$1](an)U,DEFAULT", "ann@R", Some("ann")),
        ("RULE:[1:$1](a|ann)U,DEFAULT", "ann@R", Some("ANN")),
        ("RULE:[1:$1]s/n/x/", "ann@R", Some("axn")),
        ("RULE:[1:$1]s/n/x/g/U", "ann@R", Some("AXX")),
        ("RULE:[1:$1]s/.*/x/g", "ann@R", Some("xx")),
        (r"RULE:[1:$1](svc\..*)s/svc\.(.*)/$1\$/L", "svc.Shop@R", Some("shop$")),
        ("RULE:[1:$1@$0](.*@AD)s/@.*///L", "Ann@AD", Some("ann")),
        (r"RULE:[1:$1@$0](.*@\QA.B\E$)s/@\QA.B\E$//", "ann@A.B", Some("ann")),
        (r"RULE:[1:$1@$0](.*@\QA.B\E$)s/@.*//", "ann@AxB", None),
        ("RULE:[1:$1@$0],DEFAULT", "ann@R", None),
        ("RULE:[1:$1]s/.*//,DEFAULT", "ann@R", None),
        ("RULE:[1:$1@$0](.*@AD)s/@.*//", r"admin\@x@AD", None),
    ] {
        let user = rules(text).unwrap().apply(&KerberosName::parse(principal, None).unwrap(), "R");
        assert_eq!(user.ok().as_deref(), expected, "{text} for {principal}");
    }
}

#[test]
fn wrong_rules_are_refused() {
    let ends = ["(a", "([)", "s/a", "s/a/b", "s/a/$1/", "s/a/${x}/", "/l", "/L/g", "LU", " DEFAULT"];
    let whole = ["", "default", "DEFAULT/L", "RULE:[:$1]", "RULE:[1:$1", "RULE:[1:$2]", "RULE:[1:$]"];
    for text in ends.map(|end| format!("RULE:[1:$1]{end}")).iter().map(String::as_str).chain(whole) {
        assert!(rules(text).is_err(), "{text}");
    }
}

#[test]
fn krb5_conf_fills_the_gaps_of_the_settings() {
    let complete = |principal: &str, realm: Option<&str>, lines: &str| {
        let mut reader = Krb5ConfigReader::default();
        reader.add_file("krb5.conf", format!("[libdefaults]\n{lines}").as_bytes()).unwrap();
        assert_eq!(reader.next_include(), Ok(None));
        let (principal, default_realm) = (Some(principal.to_owned()), realm.map(str::to_owned));
        match (AcceptorSettings { principal, default_realm, ..Default::default() }).complete(&reader.finish()) {
            Ok((path, it)) => {
                format!("{path} {} {}", it.principal.map_or(it.service, |it| it.to_string()), it.clock_skew)
            }
            Err(reason) => reason,
        }
    };
    assert_eq!(complete("*", None, ""), "/etc/krb5.keytab kafka 300");
    assert_eq!(complete("k/h", None, "default_realm=R\nclockskew=2m\ndefault_keytab_name=FILE:/k"), "/k k/h@R 120");
    assert_eq!(complete("k/h", Some("S"), "default_realm=R\nclockskew=9"), "/etc/krb5.keytab k/h@S 9");
    assert!(complete("k/h", None, "").contains("no default realm"));
    assert!(complete("*", None, "clockskew=-5m").starts_with("clockskew"));
}
