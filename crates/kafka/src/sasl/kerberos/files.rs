//! Reads the files of a listener with GSSAPI: `krb5.conf` once, and the keytab repeatedly.

use std::path::Path;
use std::sync::Arc;

use ailurus_client::read_krb5_config;
use ailurus_rt as rt;
use ailurus_security::kerberos::acceptor::TicketAcceptor;
use ailurus_security::kerberos::keytab::Keytab;
use ailurus_security::sealed::digest;

use super::config::KerberosListenerConfig;

/// This file need not exist.
const DEFAULT_KRB5_PATH: &str = "/etc/krb5.conf";

/// The acceptor for one content of a keytab.
pub(crate) struct LoadedKeytab {
    pub(crate) path: String,
    pub(crate) acceptor: TicketAcceptor,
    /// The hash of the file's content.
    pub(super) digest: u64,
}

impl LoadedKeytab {
    /// Reads both files.
    ///
    /// # Errors
    /// A message for the operator.
    pub(crate) async fn load(config: &KerberosListenerConfig) -> Result<Arc<Self>, String> {
        if let Some(paths) = &config.krb5_paths {
            require_one(paths).await?;
        }
        let krb5 = read_krb5_config(config.krb5_paths.as_deref().unwrap_or(DEFAULT_KRB5_PATH)).await?;
        let (path, rules) = config.acceptor.complete(&krb5)?;
        read(path, |keytab| TicketAcceptor::new(keytab, rules)).await
    }

    /// Reads the keytab again.
    pub(super) async fn reload(self: Arc<Self>) -> Result<Arc<Self>, String> {
        read(self.path.clone(), move |keytab| self.acceptor.with_keytab(keytab)).await
    }
}

/// Checks that one of the files exists. A typo would otherwise change the default realm.
async fn require_one(paths: &str) -> Result<(), String> {
    for path in paths.split(':') {
        if !matches!(rt::fs::exists(Path::new(path)).await, Ok(false)) {
            return Ok(());
        }
    }
    Err(format!("sasl.kerberos.config: {} does not exist", paths.escape_debug()))
}

async fn read(
    path: String,
    acceptor_of: impl FnOnce(Keytab) -> Result<TicketAcceptor, String> + Send + 'static,
) -> Result<Arc<LoadedKeytab>, String> {
    let content = rt::fs::read(Path::new(&path)).await;
    let parse = move || -> Result<_, String> {
        let bytes = content.map_err(|error| format!("cannot read the keytab: {error}"))?;
        Ok((acceptor_of(Keytab::parse(&bytes).map_err(|error| error.to_string())?)?, digest(&bytes)))
    };
    let (acceptor, digest) = rt::run_blocking(parse).await.map_err(|why| format!("{}: {why}", path.escape_debug()))?;
    Ok(Arc::new(LoadedKeytab { path, acceptor, digest }))
}
