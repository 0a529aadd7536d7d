//! The login that a client's properties describe, for a command or for the source of a mirror.

use std::collections::BTreeMap;

use ailurus_client::{BearerEffects, BearerSupply, KerberosEnvironment, Security, TicketSupply};
use ailurus_security::login::{BearerSource, LoginError, LoginPlan, file_of_url, names};
use ailurus_security::sasl::Mechanism;
use ailurus_security::tls::{KeystoreAccess, OpenTruststore, Pem};
use ailurus_settings::files::text;
use ailurus_wire::alter_mirror::{LoginProperty, SourceCredentials};

use crate::args::secret_files::{is_regular, read, read_token};
use crate::output::error::CommandError;
use crate::output::report::tell;

/// The option that names the file from which [`names::TOKEN`] was read.
pub(super) const TOKEN_FILE: &str = "sasl.token.file";

/// The hint for an unknown mechanism.
pub(crate) const MECHANISMS: &str = "use PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER, GSSAPI or AWS_MSK_IAM";

const EFFECTS: BearerEffects = BearerEffects {
    ask_issuer: ailurus_http_client::ask_issuer,
    machine_keys: |region| Box::pin(ailurus_objects::aws_keys(region)),
    variable: |name| std::env::var(name).ok(),
    decode: |bytes| text::decode(bytes).map_err(|error| error.to_string()),
    warn: |why| tell(&format!("warning: cannot renew the token: {why}")),
};

const KERBEROS: KerberosEnvironment = KerberosEnvironment {
    config: None,
    variable: EFFECTS.variable,
    warn: |why| tell(&format!("warning: cannot renew the Kerberos ticket: {why}")),
};

/// Returns the login of a command, without TLS.
pub(super) fn for_command(options: &BTreeMap<String, String>) -> Result<Security, CommandError> {
    let LoginPlan { mut login, source, kerberos } = parse(&properties(options)?)?;
    let file = match &source {
        Some(BearerSource::File(file)) => {
            login = login.with_secret(&read_token(file)?);
            Some(file)
        }
        _ => options.get(TOKEN_FILE).filter(|_| login.mechanism() == Mechanism::OAuthBearer),
    };
    let source = match file.cloned() {
        // A pipe has only the token that was read already.
        Some(file) => is_regular(&file).then_some(BearerSource::File(file)),
        None => source,
    };
    Ok(Security {
        tls: None,
        login: Some(login),
        tokens: source.map(|source| BearerSupply::new(source, None, EFFECTS)),
        tickets: kerberos.map(|identity| TicketSupply::new(identity, None, KERBEROS)),
    })
}

/// Returns the login of a mirror, without TLS. Messages leave out the values in `hidden`.
pub(super) fn for_mirror(
    options: &BTreeMap<String, String>,
    hidden: &[String],
) -> Result<SourceCredentials, CommandError> {
    let properties = properties(options)?;
    let plan = parse(&properties)?;
    let fixed = match &plan.source {
        // The file may exist only on the brokers. If they may not read it, they take this token.
        Some(BearerSource::File(file)) => {
            let note =
                |error: &CommandError| tell(&format!("note: the brokers must read the token: {}", error.sentence()));
            let token = read_token(file).map_err(|error| error.without(hidden)).inspect_err(note);
            token.ok().map(|token| plan.login.with_secret(&token))
        }
        _ => plan.is_simple().then(|| plan.login.clone()),
    };
    let (user, secret) = fixed.as_ref().map(|login| login.expose()).unwrap_or_default();
    let listed = properties.into_iter().map(|(name, value)| LoginProperty { name: name.into(), value: value.into() });
    Ok(SourceCredentials {
        mechanism: fixed.as_ref().map_or(names::LISTED_MECHANISM, |login| login.mechanism().name()).into(),
        user: user.into(),
        secret: secret.into(),
        login_properties: if plan.is_simple() { Vec::new() } else { listed.collect() },
        ..SourceCredentials::default()
    })
}

/// Returns the options that concern the login, with the content of the issuer's truststore.
fn properties(options: &BTreeMap<String, String>) -> Result<BTreeMap<String, String>, CommandError> {
    let mut properties = options.clone();
    properties.retain(|name, _| name.starts_with("sasl.") || name == names::ISSUER_CA);
    let has_url = options.get(names::TOKEN_URL).is_some_and(|url| file_of_url(url).is_none());
    // With `probe`, librdkafka looks for the system's trusted authorities.
    let file = options.get(names::ISSUER_CA_FILE).filter(|file| !["", "probe"].contains(&file.as_str()));
    if let Some(file) = file.filter(|_| has_url && !options.contains_key(names::TOKEN)) {
        let access = KeystoreAccess::for_trust(options.get(names::ISSUER_CA_PASSWORD).map(String::as_str));
        let trusted = OpenTruststore::open(&Pem::new(file, read(file)?), &access)
            .map_err(|error| CommandError::usage(format!("the truststore for the issuer: {error}")))?;
        properties.insert(names::ISSUER_CA.to_owned(), trusted.to_pem());
    }
    Ok(properties)
}

fn parse(properties: &BTreeMap<String, String>) -> Result<LoginPlan, CommandError> {
    LoginPlan::parse(properties).map_err(|error| {
        let hint = match error {
            LoginError::Mechanism(_) => MECHANISMS,
            LoginError::NoUser(_) => "name one with --sasl-user",
            LoginError::NoPassword(_) => "set AILURUS_SASL_PASSWORD, or name a file with --sasl-password-file",
            LoginError::NoToken => "set AILURUS_SASL_TOKEN, or name a file with --sasl-token-file",
            LoginError::Invalid(_) => return CommandError::usage(error),
        };
        CommandError::usage(error).hint(hint)
    })
}
