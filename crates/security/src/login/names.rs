//! The properties of a login. Mirrors store these names, so they never change.

use std::collections::BTreeMap;

use crate::sasl::JaasEntry;

/// The mechanism of SASL, or [`MSK_MECHANISM`].
pub const MECHANISM: &str = "sasl.mechanism";
/// The user, or the id of a delegation token.
pub const USER: &str = "sasl.username";
/// The password, or the HMAC of a delegation token.
pub const PASSWORD: &str = "sasl.password";
/// Whether the user and the password are those of a delegation token.
pub const IS_DELEGATED: &str = "sasl.scram.delegated";
/// A fixed bearer token. It takes precedence over all sources of tokens.
pub const TOKEN: &str = "sasl.token";
/// The URL of an issuer, or of a file with a token.
pub const TOKEN_URL: &str = "sasl.oauthbearer.token.endpoint.url";
/// The name of the client at the issuer.
pub const CLIENT_ID: &str = "sasl.oauthbearer.client.id";
/// The secret of the client at the issuer.
pub const CLIENT_SECRET: &str = "sasl.oauthbearer.client.secret";
/// The authorities of the issuer as PEM.
pub const ISSUER_CA: &str = "https.ca.pem";
/// A file with [`ISSUER_CA`]. Only the command line reads it.
pub const ISSUER_CA_FILE: &str = "https.ca.location";
/// The password of [`ISSUER_CA_FILE`], if that is a store in JKS or PKCS #12.
pub const ISSUER_CA_PASSWORD: &str = "https.ca.password";
/// The beginning of all properties of Kerberos.
pub const KERBEROS_PREFIX: &str = "sasl.kerberos.";
/// The client's principal. [`USER`] stands in for it.
pub const PRINCIPAL: &str = "sasl.kerberos.principal";

pub(super) const SERVICE: &str = "sasl.kerberos.service.name";
pub(super) const KEYTAB: &str = "sasl.kerberos.keytab";
pub(super) const USES_KEYTAB: &str = "sasl.kerberos.use.keytab";
pub(super) const CACHE: &str = "sasl.kerberos.ticket.cache";
pub(super) const USES_CACHE: &str = "sasl.kerberos.use.ticket.cache";
pub(super) const SCOPE: &str = "sasl.oauthbearer.scope";
pub(super) const ENCODES_HEADER: &str = "sasl.oauthbearer.header.urlencode";
pub(super) const EXTENSIONS: &str = "sasl.oauthbearer.extensions";
pub(super) const EXTENSION_PREFIX: &str = "sasl.extension.";
pub(super) const METHOD: &str = "sasl.oauthbearer.method";
pub(super) const GRANT_TYPE: &str = "sasl.oauthbearer.grant.type";
pub(super) const RETRIEVER: &str = "sasl.oauthbearer.jwt.retriever.class";
pub(super) const LOGIN_HANDLER: &str = "sasl.login.callback.handler.class";
pub(super) const CLIENT_HANDLER: &str = "sasl.client.callback.handler.class";
pub(super) const AWS_REGION: &str = "sasl.aws.region";
pub(super) const AWS_PROFILE: &str = "sasl.aws.profile";
pub(super) const AWS_ROLE: &str = "sasl.aws.role.arn";
pub(super) const AWS_SESSION_NAME: &str = "sasl.aws.role.session.name";
pub(super) const AWS_EXTERNAL_ID: &str = "sasl.aws.role.external.id";
pub(super) const AWS_STS_REGION: &str = "sasl.aws.sts.region";
pub(super) const AWS_KEY_ID: &str = "sasl.aws.access.key.id";
pub(super) const AWS_SECRET_KEY: &str = "sasl.aws.secret.access.key";
pub(super) const AWS_SESSION_TOKEN: &str = "sasl.aws.session.token";

/// Amazon's name for a login with IAM. MSK accepts the same identities with OAUTHBEARER.
pub const MSK_MECHANISM: &str = "AWS_MSK_IAM";

/// The mechanism of a mirror whose login is a list of properties. A release that does not know such
/// lists refuses this name.
pub const LISTED_MECHANISM: &str = "PROPERTIES";

/// The properties that a client's file may have.
pub const IN_FILES: &[&str] = &[
    MECHANISM,
    USER,
    PASSWORD,
    TOKEN_URL,
    CLIENT_ID,
    CLIENT_SECRET,
    SCOPE,
    ENCODES_HEADER,
    EXTENSIONS,
    METHOD,
    GRANT_TYPE,
    RETRIEVER,
    LOGIN_HANDLER,
    CLIENT_HANDLER,
    AWS_REGION,
    SERVICE,
    PRINCIPAL,
    KEYTAB,
    // These say how other clients run `kinit`, and have no effect.
    "sasl.kerberos.kinit.cmd",
    "sasl.kerberos.min.time.before.relogin",
    "sasl.kerberos.ticket.renew.jitter",
    "sasl.kerberos.ticket.renew.window.factor",
    // These tune Java's client, and have no effect.
    "sasl.login.connect.timeout.ms",
    "sasl.login.read.timeout.ms",
    "sasl.login.refresh.buffer.seconds",
    "sasl.login.refresh.min.period.seconds",
    "sasl.login.refresh.window.factor",
    "sasl.login.refresh.window.jitter",
    "sasl.login.retry.backoff.max.ms",
    "sasl.login.retry.backoff.ms",
    "sasl.oauthbearer.jwt.validator.class",
    "sasl.oauthbearer.scope.claim.name",
    "sasl.oauthbearer.sub.claim.name",
];

/// The options of `sasl.jaas.config` with their properties.
const JAAS_OPTIONS: &[(&str, &str)] = &[
    ("username", USER),
    ("password", PASSWORD),
    ("tokenauth", IS_DELEGATED),
    ("clientId", CLIENT_ID),
    ("clientSecret", CLIENT_SECRET),
    ("scope", SCOPE),
    ("ssl.truststore.certificates", ISSUER_CA),
    ("ssl.truststore.location", ISSUER_CA_FILE),
    ("ssl.truststore.password", ISSUER_CA_PASSWORD),
    ("awsProfileName", AWS_PROFILE),
    ("awsRoleArn", AWS_ROLE),
    ("awsRoleSessionName", AWS_SESSION_NAME),
    ("awsRoleExternalId", AWS_EXTERNAL_ID),
    ("awsStsRegion", AWS_STS_REGION),
    ("awsRoleAccessKeyId", AWS_KEY_ID),
    ("awsRoleSecretAccessKey", AWS_SECRET_KEY),
    ("awsRoleSessionToken", AWS_SESSION_TOKEN),
];

/// The options of Java's `Krb5LoginModule` with their properties.
const KERBEROS_OPTIONS: &[(&str, &str)] = &[
    ("serviceName", SERVICE),
    ("principal", PRINCIPAL),
    ("keyTab", KEYTAB),
    ("useKeyTab", USES_KEYTAB),
    ("ticketCache", CACHE),
    ("useTicketCache", USES_CACHE),
];

/// Adds the options of `sasl.jaas.config` to `properties`. As in Java, unknown options are ignored,
/// and a property of OAuth or Kerberos takes precedence over its option.
pub fn add_jaas_options(properties: &mut BTreeMap<String, String>, entry: JaasEntry) {
    let is_kerberos = entry.module.ends_with(".Krb5LoginModule");
    if is_kerberos {
        // The empty value selects Kerberos even if the module has no options.
        properties.entry(SERVICE.to_owned()).or_default();
    }
    let table = if is_kerberos { KERBEROS_OPTIONS } else { JAAS_OPTIONS };
    for (option, value) in entry.options {
        let known = table.iter().find(|(known, _)| *known == option).map(|(_, name)| (*name).to_owned());
        let extension = option.strip_prefix("extension_").map(|name| format!("{EXTENSION_PREFIX}{name}"));
        let Some(name) = known.or(extension) else { continue };
        if name == USER || name == PASSWORD || properties.get(&name).is_none_or(String::is_empty) {
            properties.insert(name, value);
        }
    }
}
