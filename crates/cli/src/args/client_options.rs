//! The options with which a command protects its connections.
//!
//! Each option has the name of a property of Kafka's clients. Flags take precedence over
//! environment variables, and these over the file of `--command-config`. A secret is never the
//! value of a flag, because every user of the machine can read command lines.

use std::collections::BTreeMap;

use ailurus_client::Security;
use ailurus_rt as rt;
use ailurus_security::SecurityProtocol;
use ailurus_security::login::names::{self, TOKEN};
use ailurus_security::login::{uses_iam, uses_kerberos};
use ailurus_security::sasl::JaasEntry;
use ailurus_security::tls::{self, KeystoreAccess, OpenKeystore, OpenTruststore, Pem};
use ailurus_settings::files::providers::{ConfigProviders, ProviderHost};
use ailurus_settings::{Property, parse_properties};
use ailurus_wire::alter_mirror::SourceCredentials;
use bytes::Bytes;
use clap::{Args, ValueHint::FilePath};

use crate::args::login::{self, TOKEN_FILE};
use crate::args::providers::LocalHost;
use crate::args::secret_files::{read, read_optional_token, read_password};
pub(crate) use crate::args::secret_files::{read_text, warn_of_spaces, without_line_end};
use crate::output::error::CommandError;
use crate::output::report::tell;

/// Heading of the flags in the help.
pub(crate) const SECURITY: &str = "Security";

/// The environment variables of the options, with their properties.
pub(crate) const VARIABLES: [(&str, &str); 9] = [
    ("AILURUS_COMMAND_CONFIG", FILE),
    ("AILURUS_TLS", USES_TLS),
    ("AILURUS_TLS_CA", "ssl.truststore.location"),
    ("AILURUS_TLS_CERT", "ssl.keystore.location"),
    ("AILURUS_TLS_KEY", "ssl.keystore.key.location"),
    ("AILURUS_SASL_MECHANISM", "sasl.mechanism"),
    ("AILURUS_SASL_USER", "sasl.username"),
    ("AILURUS_SASL_PASSWORD", "sasl.password"),
    ("AILURUS_SASL_TOKEN", TOKEN),
];

/// The options that are no properties of Kafka's clients.
const FILE: &str = "command.config";
const USES_TLS: &str = "ssl.enable";

/// The second names of properties that Java and librdkafka name differently.
const ALIASES: [(&str, &str); 7] = [
    ("metadata.broker.list", "bootstrap.servers"),
    ("sasl.mechanisms", "sasl.mechanism"),
    ("sasl.oauthbearer.client.credentials.client.id", names::CLIENT_ID),
    ("sasl.oauthbearer.client.credentials.client.secret", names::CLIENT_SECRET),
    ("ssl.ca.location", "ssl.truststore.location"),
    ("ssl.certificate.location", "ssl.keystore.location"),
    ("ssl.key.location", "ssl.keystore.key.location"),
];

/// The properties of TLS and SASL that a file may have besides [`names::IN_FILES`]. Any other is
/// refused, because a connection without it might be less protected than the file says.
const UNDERSTOOD: [&str; 16] = [
    "sasl.jaas.config",
    "ssl.cipher.suites",
    "ssl.enabled.protocols",
    "ssl.endpoint.identification.algorithm",
    "ssl.key.password",
    "ssl.keystore.certificate.chain",
    "ssl.keystore.key",
    "ssl.keystore.key.location",
    "ssl.keystore.location",
    "ssl.keystore.password",
    "ssl.keystore.type",
    "ssl.protocol",
    "ssl.truststore.certificates",
    "ssl.truststore.location",
    "ssl.truststore.password",
    "ssl.truststore.type",
];

/// The flags for TLS and SASL.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct SecurityFlags {
    /// File with the properties of a Kafka client, like security.protocol and sasl.jaas.config
    /// [env: AILURUS_COMMAND_CONFIG].
    #[arg(long, value_name = "FILE", value_hint = FilePath, global = true, help_heading = SECURITY)]
    command_config: Option<String>,
    /// Connect with TLS. The other flags for TLS imply this [env: AILURUS_TLS=true].
    #[arg(long, global = true, help_heading = SECURITY, hide_short_help = true)]
    tls: bool,
    /// File with the authorities to trust, instead of the system's [env: AILURUS_TLS_CA].
    #[arg(long, value_name = "FILE", value_hint = FilePath)]
    #[arg(global = true, help_heading = SECURITY, hide_short_help = true)]
    tls_ca: Option<String>,
    /// PEM file or keystore with the client's certificate [env: AILURUS_TLS_CERT].
    #[arg(long, value_name = "FILE", value_hint = FilePath)]
    #[arg(global = true, help_heading = SECURITY, hide_short_help = true)]
    tls_cert: Option<String>,
    /// PEM file with the client's key, unless it is in the file of --tls-cert [env:
    /// AILURUS_TLS_KEY].
    #[arg(long, value_name = "FILE", value_hint = FilePath)]
    #[arg(global = true, help_heading = SECURITY, hide_short_help = true)]
    tls_key: Option<String>,
    /// PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER, GSSAPI or AWS_MSK_IAM [default:
    /// SCRAM-SHA-512, or OAUTHBEARER with a token] [env: AILURUS_SASL_MECHANISM].
    #[arg(long, value_name = "NAME", global = true, help_heading = SECURITY, hide_short_help = true)]
    sasl_mechanism: Option<String>,
    /// User to authenticate as [env: AILURUS_SASL_USER].
    #[arg(long, value_name = "NAME", global = true, help_heading = SECURITY, hide_short_help = true)]
    sasl_user: Option<String>,
    /// File with the user's password [default: the password in AILURUS_SASL_PASSWORD].
    #[arg(long, value_name = "FILE", value_hint = FilePath)]
    #[arg(global = true, help_heading = SECURITY, hide_short_help = true)]
    sasl_password_file: Option<String>,
    /// File with a token for OAUTHBEARER [default: the token in AILURUS_SASL_TOKEN].
    #[arg(long, value_name = "FILE", value_hint = FilePath)]
    #[arg(global = true, help_heading = SECURITY, hide_short_help = true)]
    sasl_token_file: Option<String>,
}

/// The options from all sources, by the names of their properties. The values include secrets.
#[derive(Clone, Default)]
pub(crate) struct ClientProperties {
    values: BTreeMap<String, String>,
    /// The values that come from config providers. Errors leave them out.
    provided: Vec<String>,
}

/// The decrypted stores that the options name.
#[derive(Default)]
struct ClientStores {
    trusted: OpenTruststore,
    keys: Option<OpenKeystore>,
}

impl SecurityFlags {
    /// Returns the flags that are set, by their names.
    pub(crate) fn named(&self) -> BTreeMap<String, String> {
        let mut flags = self.clone();
        let set = flags.with_values().into_iter().filter_map(|(name, value)| Some((name.to_owned(), value.take()?)));
        set.chain(self.tls.then(|| ("tls".to_owned(), "true".to_owned()))).collect()
    }

    /// Returns the flags with these names and values. Other names are ignored.
    pub(crate) fn from_named(named: &BTreeMap<String, String>) -> SecurityFlags {
        let mut flags = SecurityFlags { tls: named.get("tls").is_some_and(|it| it == "true"), ..Default::default() };
        flags.with_values().into_iter().for_each(|(name, value)| *value = named.get(name).cloned());
        flags
    }

    fn with_values(&mut self) -> [(&'static str, &mut Option<String>); 8] {
        [
            ("command-config", &mut self.command_config),
            ("tls-ca", &mut self.tls_ca),
            ("tls-cert", &mut self.tls_cert),
            ("tls-key", &mut self.tls_key),
            ("sasl-mechanism", &mut self.sasl_mechanism),
            ("sasl-user", &mut self.sasl_user),
            ("sasl-password-file", &mut self.sasl_password_file),
            ("sasl-token-file", &mut self.sasl_token_file),
        ]
    }

    /// Joins the flags with the environment and the file. `variable` returns the value of an
    /// environment variable.
    pub(crate) fn options(&self, variable: impl Fn(&str) -> Option<String>) -> Result<ClientProperties, CommandError> {
        let flags = [
            (FILE, self.command_config.clone()),
            (USES_TLS, self.tls.then(|| "true".to_owned())),
            ("ssl.truststore.location", self.tls_ca.clone()),
            ("ssl.keystore.location", self.tls_cert.clone()),
            ("ssl.keystore.key.location", self.tls_key.clone()),
            ("sasl.mechanism", self.sasl_mechanism.clone()),
            ("sasl.username", self.sasl_user.clone()),
            ("sasl.password", self.sasl_password_file.as_deref().map(read_password).transpose()?),
            (TOKEN, self.sasl_token_file.as_deref().map(read_optional_token).transpose()?),
            (TOKEN_FILE, self.sasl_token_file.clone()),
        ];
        let variables = VARIABLES.map(|(name, property)| (property, variable(name).filter(|value| !value.is_empty())));
        let given = variables.into_iter().chain(flags).filter_map(|(name, value)| Some((name.to_owned(), value?)));
        let given: BTreeMap<String, String> = given.collect();
        let mut options = match given.get(FILE) {
            Some(file) => ClientProperties::of_file(file)?,
            None => ClientProperties::default(),
        };
        if given.contains_key(names::USER) {
            options.values.entry(names::PRINCIPAL.to_owned()).and_modify(String::clear);
        }
        options.values.extend(given);
        Ok(options)
    }
}

impl ClientProperties {
    /// Reads a file with the properties of a Kafka client.
    pub(crate) fn of_file(file: &str) -> Result<ClientProperties, CommandError> {
        ClientProperties::of_text(file, &read(file)?)
    }

    /// Like [`ClientProperties::of_file`], with the content of the file.
    pub(crate) fn of_text(file: &str, bytes: &[u8]) -> Result<ClientProperties, CommandError> {
        let properties = parse_properties(file, bytes).map_err(CommandError::usage)?;
        let host = LocalHost::boxed(std::env::vars_os());
        ClientProperties::of(properties, host).map_err(|why| CommandError::usage(format!("{file}: {why}")))
    }

    /// Returns the credentials for the source of a mirror, with the content of the named files as
    /// unencrypted PEM.
    pub(crate) fn for_mirror(&self) -> Result<SourceCredentials, CommandError> {
        let uses_tls = self.asks_for_tls()?;
        let stores = if uses_tls { self.checked_stores()?.0 } else { ClientStores::default() };
        let login = self.login_with(|values| login::for_mirror(values, &self.provided))?;
        let own = stores.keys.map(|keys| keys.client_pem(&stores.trusted.certificates, rt::unix_ms() / 1000));
        let content = |pem: Pem| Bytes::copy_from_slice(pem.bytes());
        let (certificate_chain, private_key) =
            own.map(|(chain, key)| (content(chain), content(key))).unwrap_or_default();
        Ok(SourceCredentials {
            uses_tls,
            trusted_certificates: stores.trusted.to_pem().into(),
            private_key,
            certificate_chain,
            verifies_host: self.verifies_host(),
            protocols: self.list("ssl.enabled.protocols").map(Into::into).collect(),
            cipher_suites: self.list("ssl.cipher.suites").map(Into::into).collect(),
            ..login
        })
    }

    fn list(&self, name: &str) -> impl Iterator<Item = String> {
        self.get(name).into_iter().flat_map(|text| text.split(',')).map(|it| it.trim().to_owned())
    }

    fn verifies_host(&self) -> bool {
        !self.values.get("ssl.endpoint.identification.algorithm").is_some_and(|name| name.is_empty() || name == "none")
    }

    /// Takes the properties of a file. As in Kafka, `security.protocol` decides which of them
    /// apply. References are resolved only in those that commands use, so a file may declare other
    /// providers for other programs.
    fn of(properties: Vec<Property>, host: Box<dyn ProviderHost>) -> Result<ClientProperties, String> {
        let mut values = BTreeMap::new();
        for property in properties {
            let alias = ALIASES.iter().find(|(alias, _)| *alias == property.name);
            values.insert(alias.map_or(property.name, |(_, name)| (*name).to_owned()), property.value);
        }
        let (providers, mut provided) = (ConfigProviders::new(&values, host), Vec::new());
        let mut resolve = |values: &mut BTreeMap<String, String>, is_used: fn(&str) -> bool| {
            for (name, value) in values.iter_mut().filter(|(name, _)| is_used(name)) {
                if let Some(resolved) = providers.resolve(value).map_err(|why| format!("{name}: {why}"))? {
                    *value = resolved.trim().to_owned();
                    provided.push(value.clone());
                }
            }
            Ok::<(), String>(())
        };
        resolve(&mut values, |name| ["bootstrap.servers", "client.id", "security.protocol"].contains(&name))?;
        let named = |name: &String| {
            SecurityProtocol::named(name).ok_or("security.protocol must be PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL")
        };
        let protocol = values.get("security.protocol").map(named).transpose()?;
        let applies =
            |name: &str, it: SecurityProtocol| if name.starts_with("ssl.") { it.has_tls() } else { it.has_sasl() };
        values.retain(|name, _| !is_secure(name) || protocol.is_none_or(|protocol| applies(name, protocol)));
        values.keys().try_for_each(|name| check_understood(name))?;
        resolve(&mut values, is_secure)?;
        if values.contains_key(names::TOKEN_URL) {
            resolve(&mut values, |name| name.starts_with("https.ca."))?;
        }
        if let Some(config) = values.remove("sasl.jaas.config") {
            let entry = JaasEntry::parse(&config).map_err(|why| format!("sasl.jaas.config {why}"))?;
            names::add_jaas_options(&mut values, entry);
        }
        Ok(ClientProperties { values, provided })
    }

    /// Adds the properties of a profile, except those that contradict these. The password of one
    /// user, for example, is not tried for another one.
    pub(crate) fn over(mut self, mut profile: ClientProperties) -> ClientProperties {
        profile.spell_out_protocol();
        let protocol = self.get("security.protocol").and_then(SecurityProtocol::named);
        let has = |name| self.get(name).is_some();
        let has_token = has(TOKEN) || has(names::TOKEN_URL) || uses_iam(&self.values);
        let is_other_user = has("sasl.username") && self.get("sasl.username") != profile.get("sasl.username");
        let is_for_token = profile.get("sasl.mechanism").is_some_and(|it| it.eq_ignore_ascii_case("OAUTHBEARER"))
            || uses_iam(&profile.values);
        let is_other_login = match uses_kerberos(&profile.values) {
            true => is_other_user || uses_kerberos(&self.values) && self.has_any(names::KERBEROS_PREFIX),
            false => uses_kerberos(&self.values),
        };
        let replaced = [
            ("ssl.", protocol.is_some_and(|it| !it.has_tls()) || matches!(self.get(USES_TLS), Some("false" | "0"))),
            ("ssl.truststore.", has("ssl.truststore.location") || has("ssl.truststore.certificates")),
            ("ssl.key", has("ssl.keystore.location") || has("ssl.keystore.certificate.chain")),
            ("ssl.keystore.key", has("ssl.keystore.key")),
            ("sasl.", protocol.is_some_and(|it| !it.has_sasl()) || has_token || is_other_user && is_for_token),
            ("sasl.password", is_other_user && profile.get("sasl.username").is_some()),
            ("sasl.", is_other_login),
            (TOKEN, is_other_user),
            (names::IS_DELEGATED, is_other_user),
            ("https.", has_token),
        ];
        profile.values.retain(|name, _| !replaced.iter().any(|(start, is)| *is && name.starts_with(start)));
        profile.values.append(&mut self.values);
        profile.provided.append(&mut self.provided);
        profile
    }

    /// Removes the login and the client's certificate. TLS stays on.
    pub(crate) fn without_credentials(mut self) -> ClientProperties {
        self.spell_out_protocol();
        self.values.retain(|name, _| !name.starts_with("sasl.") && !name.starts_with("ssl.key"));
        self
    }

    /// Replaces `security.protocol` by properties that can be removed one by one.
    fn spell_out_protocol(&mut self) {
        let named = self.values.remove("security.protocol");
        let protocol = named.as_deref().and_then(SecurityProtocol::named).unwrap_or_default();
        if protocol.has_tls() || self.values.keys().any(|name| name.starts_with("ssl.") && name != USES_TLS) {
            self.values.insert(USES_TLS.to_owned(), "true".to_owned());
        }
        if protocol.has_sasl() {
            // An empty value asks for a login, and leaves the mechanism to its default.
            self.values.entry("sasl.mechanism".to_owned()).or_default();
        }
    }

    /// Returns all names with their values.
    pub(crate) fn all(&self) -> impl Iterator<Item = (&String, &String)> {
        self.values.iter()
    }

    /// Returns the value of a property, unless it is empty.
    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    /// Returns the protection of the connections. Reads the files that the options name.
    pub(crate) fn security(&self) -> Result<Security, CommandError> {
        let tls = self.asks_for_tls()?.then(|| self.tls()).transpose()?;
        Ok(Security { tls, ..self.login_with(login::for_command)? })
    }

    fn protocol(&self) -> SecurityProtocol {
        self.get("security.protocol").and_then(SecurityProtocol::named).unwrap_or_default()
    }

    fn has_any(&self, prefix: &str) -> bool {
        self.values.keys().any(|name| name.starts_with(prefix) && name != USES_TLS)
    }

    /// Returns the result of `build`, or the default if the options ask for no login.
    fn login_with<T: Default>(
        &self,
        build: impl Fn(&BTreeMap<String, String>) -> Result<T, CommandError>,
    ) -> Result<T, CommandError> {
        match self.protocol().has_sasl() || self.has_any("sasl.") {
            true => build(&self.values).map_err(|error| error.without(&self.provided)),
            false => Ok(T::default()),
        }
    }

    fn asks_for_tls(&self) -> Result<bool, CommandError> {
        let is_asked = match self.get(USES_TLS) {
            Some("true" | "1") => true,
            Some("false" | "0") | None => false,
            Some(other) => {
                return Err(CommandError::usage(format!("AILURUS_TLS must be true or false, not `{other}`")));
            }
        };
        Ok(self.protocol().has_tls() || is_asked || self.has_any("ssl."))
    }

    /// Returns the configuration of TLS, whether the options ask for TLS or not.
    pub(crate) fn tls(&self) -> Result<std::sync::Arc<tls::rustls::ClientConfig>, CommandError> {
        Ok(self.checked_stores()?.1)
    }

    /// Returns the stores, and the configuration of TLS with them.
    fn checked_stores(&self) -> Result<(ClientStores, std::sync::Arc<tls::rustls::ClientConfig>), CommandError> {
        let stores = self.open_stores().map_err(|error| error.without(&self.provided))?;
        let config = self.build_tls(&stores).map_err(|error| error.without(&self.provided))?;
        Ok((stores, config))
    }

    fn open_stores(&self) -> Result<ClientStores, CommandError> {
        for name in ["ssl.truststore.type", "ssl.keystore.type"] {
            self.get(name).map_or(Ok(()), |kind| tls::check_store_type(name, kind)).map_err(CommandError::usage)?;
        }
        let mut stores = ClientStores::default();
        if let Some(file) = self.pem("ssl.truststore.location", "ssl.truststore.certificates")? {
            let access = KeystoreAccess::for_trust(self.get("ssl.truststore.password"));
            stores.trusted = OpenTruststore::open(&file, &access).map_err(CommandError::usage)?;
        }
        let key = self.pem("ssl.keystore.key.location", "ssl.keystore.key")?;
        if let Some(file) = self.pem("ssl.keystore.location", "ssl.keystore.certificate.chain")? {
            let access = KeystoreAccess::for_keys(self.get("ssl.keystore.password"), self.get("ssl.key.password"));
            stores.keys = Some(OpenKeystore::open(&file, key.as_ref(), &access).map_err(CommandError::usage)?);
        } else if key.is_some() {
            return Err(CommandError::usage("the key has no certificate").hint("name it with --tls-cert"));
        }
        for warning in stores.keys.iter().flat_map(|keys| &keys.warnings).chain(&stores.trusted.warning) {
            tell(&format!("warning: {}", CommandError::usage(warning).without(&self.provided).sentence()));
        }
        Ok(stores)
    }

    fn build_tls(&self, stores: &ClientStores) -> Result<std::sync::Arc<tls::rustls::ClientConfig>, CommandError> {
        let trusted = match &stores.trusted.certificates[..] {
            [] => rustls_native_certs::load_native_certs().certs,
            named => named.to_vec(),
        };
        if trusted.is_empty() {
            return Err(
                CommandError::usage("this machine trusts no certificate authority").hint("name one with --tls-ca")
            );
        }
        let identity = stores.keys.as_ref().map(|keys| keys.client_identity(&trusted, rt::unix_ms() / 1000));
        let options = tls::ClientOptions {
            trusted,
            identity,
            verifies_host: self.verifies_host(),
            protocols: self.list("ssl.enabled.protocols").collect(),
            cipher_suites: self.list("ssl.cipher.suites").collect(),
        };
        tls::client_config(&options, rt::unix_ms).map_err(CommandError::usage)
    }

    /// Returns the content of the file that the property `location` names, or else the value of the
    /// property `inline`.
    fn pem(&self, location: &str, inline: &str) -> Result<Option<Pem>, CommandError> {
        match self.get(location) {
            Some(file) => Ok(Some(Pem::new(file, read(file)?))),
            None => Ok(self.get(inline).map(|text| Pem::new(inline, text.as_bytes().to_vec()))),
        }
    }
}

fn is_secure(name: &str) -> bool {
    name.starts_with("ssl.") || name.starts_with("sasl.")
}

/// Refuses an unknown property of TLS or SASL, and a misspelt one. Without `security.protocol`, for
/// example, a password might be sent in the clear.
fn check_understood(name: &str) -> Result<(), String> {
    let own = || UNDERSTOOD.into_iter().chain(names::IN_FILES.iter().copied());
    let known = || own().chain(ALIASES.map(|(alias, _)| alias)).chain(["security.protocol"]);
    if known().any(|known| known == name) {
        return Ok(());
    }
    let dotted = name.to_ascii_lowercase().replace(['_', '-'], ".");
    let near = known().map(|known| (strsim::damerau_levenshtein(&dotted, known), known)).min();
    let name_shown = name.escape_default();
    match near.filter(|(typos, _)| *typos <= 2) {
        Some((_, near)) => Err(format!("the property {name_shown} is not supported; did you mean {near}?")),
        None if is_secure(&dotted) => Err(format!("the property {name_shown} is not supported")),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const JAAS: &str = r#"sasl.jaas.config=a.ScramLoginModule required username="ann" password="p w";"#;

    fn parse(text: &str) -> Result<ClientProperties, String> {
        let variables = [("PASSWORD", "p w"), ("PROTOCOL", "SASL_PLAINTEXT")];
        let host = LocalHost::boxed(variables.into_iter().map(|(name, value)| (name.into(), value.into())));
        ClientProperties::of(parse_properties("f", text.as_bytes()).unwrap(), host)
    }

    /// Returns the mechanism of a file's login, or the error.
    fn mechanism(text: &str) -> String {
        let security = parse(text).and_then(|it| it.security().map_err(|it| it.to_string()));
        security.map_or_else(|error| error, |it| it.login.map_or("none", |login| login.mechanism().name()).to_owned())
    }

    #[test]
    fn files_of_clients_are_understood_or_refused() {
        let cases = [
            ("linger.ms=5", "none"),
            (&format!("security.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\n{JAAS}"), "PLAIN"),
            (&format!("security.protocol=PLAINTEXT\nssl.provider=x\n{JAAS}"), "none"),
            ("sasl.mechanisms=SCRAM-SHA-256\nsasl.username=a\nsasl.password=b", "SCRAM-SHA-256"),
            ("security.protocol=sasl_plaintext", "SCRAM-SHA-512 needs a user"),
            ("sasl.username=a", "needs a password"),
            ("sasl.mechanism=OAUTHBEARER\nsasl.oauthbearer.token.endpoint.url=https://a", "client.id"),
            ("sasl.mechanism=OAUTHBEARER", "needs a token"),
            ("sasl.mechanism=NTLM", "NTLM is not supported"),
            ("security.protocol=SASL_PLAINTEXT\nsasl.jaas.config=a.Krb5LoginModule required;", "GSSAPI"),
            ("sasl.kerberos.keytab=/k\nsasl.kerberos.kinit.cmd=kinit", "GSSAPI"),
            ("security.protocol=TLS", "security.protocol must be"),
            ("security.protocol=SSL\nssl.provider=x", "ssl.provider is not supported"),
            ("security.protocl=SSL", "did you mean security.protocol?"),
            ("SECURITY_PROTOCOL=SSL", "did you mean security.protocol?"),
            ("sasl.usrname=a", "did you mean sasl.username?"),
            ("ssl.truststore.type=BCFKS", "must be JKS, PKCS12 or PEM"),
            ("ssl.ca.location=/does/not/exist", "cannot read /does/not/exist"),
        ];
        for (text, part) in cases {
            assert!(mechanism(text).contains(part), "{text}: {}", mechanism(text));
        }
        let options = parse(JAAS).unwrap();
        assert_eq!((options.get("sasl.username"), options.get("sasl.password")), (Some("ann"), Some("p w")));
    }

    #[test]
    fn references_are_resolved_in_the_properties_that_are_used() {
        let declared = |text: &str| {
            format!(
                "config.providers=env,vault\nconfig.providers.vault.class=a.Vault\n\
                 config.providers.env.class=org.apache.kafka.common.config.provider.EnvVarConfigProvider\n{text}"
            )
        };
        let jaas = JAAS.replace("p w", "${env:PASSWORD}");
        let unused = "ssl.key.password=${vault:a:b}\nbasic.auth.user.info=${env:UNSET}";
        let options = parse(&declared(&format!("security.protocol=${{env:PROTOCOL}}\n{jaas}\n{unused}"))).unwrap();
        assert_eq!(options.get("sasl.password"), Some("p w"));
        assert_eq!(parse(&jaas).unwrap().get("sasl.password"), Some("${env:PASSWORD}"));
        for (text, part) in [
            ("sasl.password=${env:UNSET}", "sasl.password: ${env:UNSET} has no value: the variable is not set"),
            ("sasl.password=${vault:a:b}", "config.providers.vault.class: Ailurus cannot load Java classes"),
            ("sasl.mechanism=${env:PROTOCOL}", "the SASL mechanism [hidden] is not supported"),
            ("ssl.ca.location=${env:PROTOCOL}", "cannot read [hidden]"),
        ] {
            assert!(mechanism(&declared(text)).contains(part), "{text}: {}", mechanism(&declared(text)));
        }
    }

    #[test]
    fn a_mirror_gets_the_truststore_of_its_issuer_without_the_password() {
        let store = concat!(env!("CARGO_MANIFEST_DIR"), "/../security/testdata/stores/trust.p12");
        let text = format!(
            "sasl.oauthbearer.token.endpoint.url=https://localhost\nsasl.jaas.config=a.OAuthBearerLoginModule required \
             clientId='a' clientSecret='b' ssl.truststore.location='{store}' ssl.truststore.password='XYZZY-store';"
        );
        let sent = parse(&text).unwrap().for_mirror().unwrap().login_properties;
        assert!(sent.iter().any(|it| &it.value[..] == include_str!("../../../security/testdata/stores/ca.pem")));
        assert!(!sent.iter().any(|it| it.value.contains("XYZZY")));
    }

    #[test]
    fn a_profile_fills_in_only_what_fits() {
        let profile = "security.protocol=SASL_SSL\nssl.keystore.location=c\nssl.key.location=k\n\
                       sasl.mechanism=PLAIN\nsasl.username=ann\nsasl.password=p";
        let values = |options: ClientProperties| Vec::from_iter(options.values.into_values()).join(" ");
        for (given, expected) in [
            ("", "PLAIN p ann true k c"),
            ("sasl.password=q", "PLAIN q ann true k c"),
            ("sasl.username=bob", "PLAIN bob true k c"),
            ("sasl.oauthbearer.token.endpoint.url=u", "u true k c"),
            ("sasl.kerberos.keytab=t", "t true k c"),
            ("ssl.keystore.location=d", "PLAIN p ann true d"),
            ("security.protocol=PLAINTEXT", "PLAINTEXT"),
        ] {
            assert_eq!(values(parse(given).unwrap().over(parse(profile).unwrap())), expected, "{given}");
        }
        assert_eq!(values(parse(profile).unwrap().without_credentials()), "true");
    }

    #[test]
    fn flags_take_precedence_over_the_environment() {
        let variable = |name: &str| ["AILURUS_SASL_USER", "AILURUS_SASL_PASSWORD"].contains(&name).then(|| "e".into());
        let flags = SecurityFlags { sasl_user: Some("f".into()), ..SecurityFlags::default() };
        let options = flags.options(variable).unwrap();
        assert_eq!((options.get("sasl.username"), options.get("sasl.password")), (Some("f"), Some("e")));
        let security = SecurityFlags::default().options(|_| None).unwrap().security().unwrap();
        assert!(security.tls.is_none() && security.login.is_none());
    }
}
