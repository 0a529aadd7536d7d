//! Tests of properties, tokens and signatures.

use std::collections::BTreeMap;

use base64::Engine;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};

use super::*;
use crate::sasl::{ClientExchange, JaasEntry};

/// Three decoded tokens of aws-msk-iam-sasl-signer-python 1.0.2, and a URL of botocore for STS, all
/// signed at [`NOW_MS`] with [`keys`].
const SIGNED: &str = include_str!("../../testdata/aws-signed-urls.txt");
const NOW_MS: i64 = 1_700_000_000_000;

const ISSUER: &str = "sasl.oauthbearer.token.endpoint.url=https://issuer.test/t";
const IAM: &str = "sasl.mechanism=AWS_MSK_IAM";

fn keys(session_token: Option<&str>) -> AwsKeys {
    AwsKeys::new("AKIDDUMMY", "dummy/secret+key", session_token)
}

/// Parses properties that are separated by spaces, and options of JAAS.
fn parse(properties: &str, options: &str) -> Result<LoginPlan, LoginError> {
    parse_with_module(properties, "a", options)
}

fn parse_with_module(properties: &str, module: &str, options: &str) -> Result<LoginPlan, LoginError> {
    let pairs = properties.split_whitespace().map(|pair| pair.split_once('=').unwrap());
    let mut all = BTreeMap::from_iter(pairs.map(|(name, value)| (name.to_owned(), value.to_owned())));
    names::add_jaas_options(&mut all, JaasEntry::parse(&format!("{module} required {options};")).unwrap());
    LoginPlan::parse(&all)
}

/// Returns what a client sends first, or the error.
fn outcome(properties: &str, options: &str) -> String {
    let plan = match parse(properties, options) {
        Ok(plan) => plan,
        Err(error) => return error.to_string(),
    };
    match plan.source {
        None => String::from_utf8(ClientExchange::start(&plan.login, [0; 24]).1).unwrap().replace('\x01', "|"),
        Some(BearerSource::File(path)) => format!("file {path}"),
        Some(BearerSource::Aws(_)) => format!("IAM over {}", plan.login.mechanism().name()),
        Some(BearerSource::Issuer(client)) => {
            let request = client.request();
            let pair = STANDARD.decode(request.authorization.unwrap().strip_prefix("Basic ").unwrap()).unwrap();
            format!("{} {}", String::from_utf8(pair).unwrap(), request.form)
        }
    }
}

#[test]
fn properties_of_kerberos_choose_the_files() {
    let java = "com.sun.security.auth.module.Krb5LoginModule";
    for (properties, module, options, expected) in [
        ("sasl.mechanism=gssapi sasl.username=u", "a", "", "kafka Some(u) Some(Default) Some(Default)"),
        ("sasl.kerberos.keytab=/k sasl.kerberos.principal=p", "a", "", "kafka Some(p) None Some(Named(/k))"),
        ("", java, "", "kafka None Some(Default) Some(Default)"),
        (
            "",
            java,
            "useKeyTab=true storeKey=true keyTab='/k' principal=p serviceName=s",
            "s Some(p) None Some(Named(/k))",
        ),
        ("sasl.kerberos.service.name=s", java, "useTicketCache=TRUE", "s None Some(Default) None"),
        ("", java, "useTicketCache=true ticketCache=/c useKeyTab=true", "kafka None Some(Named(/c)) Some(Default)"),
        ("", java, "useKeyTab=false keyTab=/k", "kafka None Some(Default) None"),
        ("", java, "useKeyTab=false useTicketCache=false", "GSSAPI needs useKeyTab=true or useTicketCache=true"),
        ("", java, "useKeyTab=yes", "useKeyTab must be true or false"),
        ("sasl.kerberos.service.name=s", "a", "username=u password=p", "SCRAM-SHA-512"),
        ("", "a", "serviceName=s", "SCRAM-SHA-512 needs a user"),
    ] {
        let outcome = match parse_with_module(properties, module, options) {
            Ok(LoginPlan { kerberos: Some(it), .. }) => {
                format!("{} {:?} {:?} {:?}", it.service, it.principal, it.cache, it.keytab).replace('"', "")
            }
            Ok(plan) => plan.login.mechanism().name().to_owned(),
            Err(error) => error.to_string(),
        };
        assert_eq!(outcome, expected, "{properties} {options}");
    }
}

#[test]
fn signatures_equal_those_of_amazon() {
    let mut expected = SIGNED.lines().map(|url| url.replace("aws-msk-iam-sasl-signer-python%2F1.0.2", "ailurus"));
    for (region, session) in [("us-east-1", None), ("eu-west-1", Some("a+b/c==")), ("cn-north-1", Some("x y~é"))] {
        assert_eq!(
            msk_token(&keys(session), region, NOW_MS).expose(),
            URL_SAFE_NO_PAD.encode(expected.next().unwrap())
        );
    }
    let source = parse(IAM, "awsRoleArn=arn:aws:iam::1:role/r awsRoleExternalId=e").unwrap().source;
    let Some(BearerSource::Aws(identity)) = source else { panic!("another source") };
    assert_eq!(Some(identity.role.unwrap().request(&keys(None), "eu-west-1", None, NOW_MS).url), expected.next());
}

#[test]
fn properties_are_understood_or_refused() {
    let (account, with) = ("clientId=a clientSecret=b+", |more: &str| format!("{ISSUER} sasl.oauthbearer.{more}"));
    let handler = "sasl.login.callback.handler.class=software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler";
    for (properties, options, part) in [
        (ISSUER, "clientId=a clientSecret=b+ scope='x y'", "a:b+ grant_type=client_credentials&scope=x%20y"),
        (&with("client.id=first"), account, "first:b+ "),
        (&with("header.urlencode=TRUE"), account, "a:b%2B "),
        (&with("scope=x%20y&audience=z"), account, "&scope=x%20y&audience=z"),
        (&with("method=OIDC"), account, "a:b+ "),
        (&with("grant.type=password"), account, "must be client_credentials"),
        (&with("jwt.retriever.class=a.B"), account, "retriever.class must be"),
        (ISSUER, "clientId=a", "client.secret"),
        (&with("token.endpoint.url=https://a:XYZZY@b/"), account, "without a user"),
        (&with("token.endpoint.url=ftp://b/"), account, "must be an https:"),
        (&with("token.endpoint.url=file:///a/b"), "", "file /a/b"),
        (&with("token.endpoint.url=file:"), "", "names no file"),
        (r"sasl.token=t sasl.oauthbearer.extensions=a=1\,2,b=3", "extension_c=4", "n,,|auth=Bearer t|a=1,2|b=3|c=4||"),
        ("sasl.token=t", "extension_auth=XYZZY", "an extension needs"),
        ("sasl.token=t", "extension_a='\x01'", "an extension needs"),
        ("", "username=id password=XYZZY tokenauth=\"true\"", ",tokenauth=true"),
        ("", "username=id password=XYZZY tokenauth=yes", "tokenauth must be true or false"),
        (IAM, "awsDebugCreds=true", "IAM over OAUTHBEARER"),
        (handler, "", "IAM over OAUTHBEARER"),
        (IAM, "awsStsRegion=s3-us-west-2", "like eu-west-1"),
        (IAM, "awsStsRegion=other.test/us-east-1", "like eu-west-1"),
        (IAM, "awsRoleSecretAccessKey=XYZZY", "need each other"),
        ("sasl.client.callback.handler.class=a.B", "", "cannot load Java classes"),
    ] {
        let found = outcome(properties, options);
        assert!(found.contains(part) && !found.contains("XYZZY"), "{properties} {options}: {found}");
    }
}

#[test]
fn a_response_has_a_lifetime_or_a_reason_without_secrets() {
    let jwt = |exp: i64| format!("h.{}.s", URL_SAFE_NO_PAD.encode(format!(r#"{{"exp":{exp}}}"#)));
    for (status, body, expected) in [
        (200, r#"{"access_token":"t","expires_in":60}"#, "60s"),
        (201, r#"{"id_token":"t","expires_in":"60"}"#, "60s"),
        (200, r#"{"access_token":"t","expires_in":"NaN"}"#, "300s"),
        (200, r#"{"access_token":"t","expires_in":1e300}"#, "86400s"),
        (200, &format!(r#"{{"access_token":"{}","expires_in":60}}"#, jwt(NOW_MS / 1000 + 9)), "9s"),
        (200, &format!(r#"{{"access_token":"{}","expires_in":60}}"#, jwt(5)), "60s"),
        (200, "[]", "the issuer's response has no access_token"),
        (200, "<html>", "the issuer's response is not valid JSON"),
        (401, r#"{"error":"invalid_client"}"#, "the issuer answers with status 401 (invalid_client)"),
        (400, r#"{"error":"XYZZY"}"#, "the issuer answers with status 400"),
    ] {
        let token = IssuerClient::token_in(&IssuerResponse { status, body: body.into() }, NOW_MS);
        assert_eq!(token.map_or_else(|why| why, |token| format!("{:?}", token.lifetime)), expected, "{body}");
    }
    assert!(BearerToken::of_file(&jwt(NOW_MS / 1000 - 1), NOW_MS).unwrap().renew_after.is_zero());
}

#[test]
fn a_file_has_exactly_one_token() {
    for text in ["t", "\n t \n\n", "\"t\"\n", "Bearer t", "{\n \"access_token\": \"t\"\n}"] {
        assert_eq!(BearerToken::of_file(text, NOW_MS).unwrap().expose(), "t");
    }
    for text in ["\n", "a\nb", "a\x01b", "{", &"x".repeat((512 << 10) + 1)] {
        assert!(BearerToken::of_file(text, NOW_MS).is_err());
    }
}

#[test]
fn amazons_host_names_have_a_region() {
    for (host, region) in [
        ("b-1.my-app-1.a1b2c3.c2.kafka.eu-west-1.amazonaws.com", Some("eu-west-1")),
        ("BOOT-A.C1.KAFKA-SERVERLESS.US-GOV-EAST-1.AMAZONAWS.COM.", Some("us-gov-east-1")),
        ("b-1.a.c2.kafka.cn-north-1.amazonaws.com.cn", Some("cn-north-1")),
        ("my-kafka-1.example.net", None),
    ] {
        assert_eq!(region_of_host(host).as_deref(), region);
    }
}

#[test]
fn a_profile_leads_to_keys_and_roles() {
    let mut profiles = AwsProfiles::default();
    profiles.add(
        "[profile a]\nrole_arn=A\nsource_profile=keys # mine\n[profile b]\nrole_arn = B\nsource_profile = a\n\
         [profile loop]\nrole_arn=L\nsource_profile=loop\n[profile sso]\nsso_session=s",
    );
    profiles.add("; comment\n[keys]\nAWS_ACCESS_KEY_ID = i\naws_secret_access_key = s\n[half]\naws_access_key_id=i");
    let chain = profiles.resolve(Some("b")).unwrap();
    assert!(chain.keys.is_some() && chain.roles.iter().map(|role| role.arn.as_str()).eq(["A", "B"]));
    assert!(profiles.resolve(None).unwrap().keys.is_none());
    for (name, part) in [("loop", "chain"), ("sso", "sso_session"), ("half", "only one"), ("other", "not exist")] {
        assert!(profiles.resolve(Some(name)).is_err_and(|why| why.contains(part)), "{name}");
    }
}
