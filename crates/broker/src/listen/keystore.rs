//! From the `ssl.*` settings to the keys and certificates that they name, and to the options of a
//! listener with TLS.

use std::path::Path;
use std::sync::Arc;

use ailurus_client::error::plain;
use ailurus_kafka::ClientListener;
use ailurus_rt as rt;
use ailurus_security::tls::{
    self, ClientAuth, Context, KeystoreAccess, MappingRules, OpenKeystore, OpenTruststore, Peers, Pem, ServerOptions,
};
use ailurus_settings::{BrokerConfig, BrokerSettings, Secret};

/// The place of a store or of a PEM text, with the setting that names it.
enum PemLocation {
    File { setting: &'static str, path: String },
    Inline { setting: &'static str, text: Secret },
}

/// The places of a listener's key, its chain and its trusted CAs, with their passwords.
pub(crate) struct Keystore {
    /// Unset if the key is in the same file as the chain.
    key: Option<PemLocation>,
    chain: PemLocation,
    trusted: Option<PemLocation>,
    key_access: KeystoreAccess,
    trust_access: KeystoreAccess,
}

/// The texts of a [`Keystore`] at one moment.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct KeystoreTexts {
    key: Option<Pem>,
    chain: Pem,
    trusted: Option<Pem>,
}

/// The decrypted content of [`KeystoreTexts`].
pub(crate) struct ListenerStores {
    keys: OpenKeystore,
    trusted: OpenTruststore,
}

impl Keystore {
    /// Returns the places for a listener of clients.
    pub(crate) fn for_clients(config: &BrokerConfig) -> Result<Keystore, String> {
        let (key, chain) = key_and_chain(config)?;
        Ok(Keystore {
            key,
            chain,
            trusted: truststore(config)?,
            key_access: key_access(config),
            trust_access: trust_access(config),
        })
    }

    /// Returns the places for the connections between brokers.
    pub(crate) fn for_brokers(config: &BrokerConfig) -> Result<Keystore, String> {
        let own_key = file("cluster.ssl.keystore.key.location", &config.cluster_ssl_keystore_key_location);
        let (key, chain) = match (own_key, file("cluster.ssl.keystore.location", &config.cluster_ssl_keystore_location))
        {
            (key, Some(chain)) => (key, chain),
            (Some(_), None) => {
                return Err("cluster.ssl.keystore.key.location needs cluster.ssl.keystore.location".into());
            }
            (None, None) => key_and_chain(config)?,
        };
        let trusted = match file("cluster.ssl.truststore.location", &config.cluster_ssl_truststore_location) {
            None => truststore(config)?,
            own => own,
        };
        let key_access = key_access(config)
            .with_store_password("cluster.ssl.keystore.password", exposed(&config.cluster_ssl_keystore_password))
            .with_key_password("cluster.ssl.key.password", exposed(&config.cluster_ssl_key_password));
        let trust_access = trust_access(config)
            .with_store_password("cluster.ssl.truststore.password", exposed(&config.cluster_ssl_truststore_password));
        Ok(Keystore { key, chain, trusted, key_access, trust_access })
    }

    /// Reads all texts. Symbolic links are followed anew each time.
    pub(crate) async fn read(&self) -> Result<KeystoreTexts, String> {
        let chain = self.chain.read().await?;
        Ok(KeystoreTexts { chain, key: read_optional(&self.key).await?, trusted: read_optional(&self.trusted).await? })
    }

    /// Decrypts the texts on the thread pool, because deriving keys from passwords is slow.
    pub(crate) async fn decrypt(&self, texts: KeystoreTexts) -> Result<Arc<ListenerStores>, String> {
        let (key_access, trust_access) = (self.key_access.clone(), self.trust_access.clone());
        let opened = rt::run_blocking(move || {
            let keys = OpenKeystore::open(&texts.chain, texts.key.as_ref(), &key_access)?;
            let trusted = texts.trusted.map(|file| OpenTruststore::open_or_empty(&file, &trust_access)).transpose()?;
            Ok(Arc::new(ListenerStores { keys, trusted: trusted.unwrap_or_default() }))
        });
        opened.await.map_err(|error: tls::TlsConfigError| error.to_string())
    }
}

impl ListenerStores {
    /// Checks the stores, and returns the configuration of a listener with them. This runs on the
    /// thread pool, because a truststore may have thousands of certificates.
    pub(crate) async fn context(self: Arc<Self>, options: ServerOptions) -> Result<Context, String> {
        let warning = self.trusted.warning.clone();
        let checked = rt::run_blocking(move || self.keys.context(&options, &self.trusted.certificates, rt::unix_ms));
        let mut context = checked.await.map_err(|error| error.to_string())?;
        context.warnings.extend(warning);
        Ok(context)
    }
}

impl PemLocation {
    async fn read(&self) -> Result<Pem, String> {
        match self {
            PemLocation::Inline { setting, text } => Ok(Pem::new(*setting, text.expose().into())),
            // The path may be a key by mistake, which must not be part of the message.
            PemLocation::File { setting, path } if path.contains("-----") => {
                Err(format!("{setting} must be the path of a file, not its content"))
            }
            PemLocation::File { setting, path } => match rt::fs::read(Path::new(path)).await {
                Ok(bytes) => Ok(Pem::new(path, bytes)),
                Err(error) => Err(format!(
                    "{setting}: cannot read {path}: {}; the file must exist and be readable for the user {}",
                    plain(&error),
                    rustix::process::geteuid().as_raw()
                )),
            },
        }
    }
}

/// Returns the settings of a listener's TLS. As in Kafka (KIP-684), a listener with SASL asks for
/// certificates only if `ssl.client.auth` has the listener's prefix.
pub(crate) fn tls_settings(settings: &BrokerSettings, listener: &ClientListener) -> BrokerConfig {
    let (mut config, name) = (listener.config.clone(), &listener.name);
    if listener.protocol.has_sasl() && settings.listener_value(name, "ssl.client.auth").is_none() {
        let auth = std::mem::replace(&mut config.ssl_client_auth, "none".to_owned());
        if !auth.eq_ignore_ascii_case("none") {
            tracing::warn!(
                "listener {name} does NOT ask clients for certificates: as in Kafka, ssl.client.auth={auth} applies \
                 to SSL, but not to SASL_SSL. To ask for them, set listener.name.{}.ssl.client.auth={auth}; to \
                 silence this warning, set it to none",
                name.to_ascii_lowercase()
            );
        }
    }
    config
}

/// Returns the options of a listener whose clients connect to `hosts`.
pub(crate) fn client_options(config: &BrokerConfig, hosts: &[&str]) -> Result<ServerOptions, tls::TlsConfigError> {
    let auth = match &config.ssl_client_auth.to_ascii_lowercase()[..] {
        "none" => ClientAuth::None,
        "requested" => ClientAuth::Requested,
        _ => ClientAuth::Required,
    };
    let rules = MappingRules::parse(&config.ssl_principal_mapping_rules)?;
    let mut hosts: Vec<String> = hosts.iter().map(|host| (*host).to_owned()).collect();
    hosts.dedup();
    Ok(ServerOptions {
        peers: Peers::Clients { auth, rules, hosts },
        protocols: config.ssl_enabled_protocols.clone(),
        cipher_suites: config.ssl_cipher_suites.clone(),
    })
}

/// Returns the options of the connections between brokers. Both ends are Ailurus, so they need no
/// older version of TLS.
pub(crate) fn broker_options(config: &BrokerConfig) -> ServerOptions {
    let peers = Peers::Brokers { subjects: config.cluster_ssl_principals.clone().unwrap_or_default() };
    ServerOptions { peers, protocols: vec!["TLSv1.3".into()], cipher_suites: Vec::new() }
}

fn key_and_chain(config: &BrokerConfig) -> Result<(Option<PemLocation>, PemLocation), String> {
    let store = file("ssl.keystore.location", &config.ssl_keystore_location);
    check_type("ssl.keystore.type", &config.ssl_keystore_type)?;
    let chain = either(store, inline("ssl.keystore.certificate.chain", &config.ssl_keystore_certificate_chain))?
        .ok_or(
            "TLS needs a key and a certificate: set ssl.keystore.location to a file with both, or create them with \
         `ailurus security init`",
        )?;
    let key_file = file("ssl.keystore.key.location", &config.ssl_keystore_key_location);
    match (either(key_file, inline("ssl.keystore.key", &config.ssl_keystore_key))?, &chain) {
        (None, PemLocation::Inline { .. }) => Err("ssl.keystore.certificate.chain needs ssl.keystore.key".into()),
        (key, _) => Ok((key, chain)),
    }
}

fn truststore(config: &BrokerConfig) -> Result<Option<PemLocation>, String> {
    check_type("ssl.truststore.type", &config.ssl_truststore_type)?;
    let store = file("ssl.truststore.location", &config.ssl_truststore_location);
    either(store, inline("ssl.truststore.certificates", &config.ssl_truststore_certificates))
}

fn check_type(setting: &'static str, kind: &str) -> Result<(), String> {
    tls::check_store_type(setting, kind).map_err(|error| error.to_string())
}

async fn read_optional(place: &Option<PemLocation>) -> Result<Option<Pem>, String> {
    match place {
        Some(place) => place.read().await.map(Some),
        None => Ok(None),
    }
}

fn key_access(config: &BrokerConfig) -> KeystoreAccess {
    KeystoreAccess::for_keys(exposed(&config.ssl_keystore_password), exposed(&config.ssl_key_password))
}

fn trust_access(config: &BrokerConfig) -> KeystoreAccess {
    KeystoreAccess::for_trust(exposed(&config.ssl_truststore_password))
}

fn exposed(password: &Option<Secret>) -> Option<&str> {
    password.as_ref().map(Secret::expose)
}

fn file(setting: &'static str, path: &Option<String>) -> Option<PemLocation> {
    path.clone().map(|path| PemLocation::File { setting, path })
}

fn inline(setting: &'static str, text: &Option<Secret>) -> Option<PemLocation> {
    text.clone().map(|text| PemLocation::Inline { setting, text })
}

fn either(file: Option<PemLocation>, inline: Option<PemLocation>) -> Result<Option<PemLocation>, String> {
    match (file, inline) {
        (Some(PemLocation::File { setting: one, .. }), Some(PemLocation::Inline { setting: other, .. })) => {
            Err(format!("set either {one} or {other}, not both"))
        }
        (file, inline) => Ok(file.or(inline)),
    }
}
