//! The certificates of all listeners with TLS: loads them, reloads them when their files change,
//! and reports their expiry.
//!
//! The files are compared by content, so it does not matter how they are replaced: in place, by a
//! rename, or through a symbolic link as in Kubernetes.
//!
//! Invariant: a listener always has a configuration that has passed all checks. Files that fail
//! them are reported, and the previous configuration stays.

use std::cell::RefCell;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ailurus_rt as rt;
use ailurus_security::tls::{Context, ServerOptions, Tls, show_time};
use ailurus_settings::BrokerConfig;

use crate::listen::keystore::{Keystore, KeystoreTexts, ListenerStores, broker_options, client_options};

/// The interval at which the files are read. A change counts once two reads agree: a list of
/// certificates that is being written may be valid and incomplete.
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The interval at which the warning of an expiry is repeated.
const REMINDER_INTERVAL: Duration = Duration::from_secs(3600);

/// The certificates in use. Dropping this value ends the reloading.
#[derive(Default)]
pub(crate) struct Certificates {
    watched: RefCell<Vec<(Status, rt::Task<()>)>>,
}

/// The state of one listener's certificates, which the admin thread reads.
#[derive(Clone)]
pub(crate) struct Status {
    listener: String,
    tls: Tls,
    /// Whether the files differ from the configuration in use, and cannot be used.
    is_stale: Arc<AtomicBool>,
}

impl Certificates {
    /// Loads the certificates of a listener whose clients connect to `hosts`. `config` has the
    /// listener's own settings.
    pub(crate) async fn open(&self, listener: &str, config: &BrokerConfig, hosts: &[&str]) -> Result<Tls, String> {
        let options = client_options(config, hosts).map_err(|error| error.to_string());
        let opened = async { self.watch(listener, Keystore::for_clients(config)?, options?).await };
        opened.await.map_err(|error| format!("listener {listener}: {error}"))
    }

    /// Loads the certificates for the connections between brokers.
    pub(crate) async fn open_for_brokers(&self, config: &BrokerConfig) -> Result<Tls, String> {
        let opened = async { self.watch("cluster", Keystore::for_brokers(config)?, broker_options(config)).await };
        opened.await.map_err(|error| format!("TLS between brokers: {error}"))
    }

    async fn watch(&self, listener: &str, keystore: Keystore, options: ServerOptions) -> Result<Tls, String> {
        let loaded = keystore.read().await?;
        let context = keystore.decrypt(loaded.clone()).await?.context(options.clone()).await?;
        warn_of_mistakes(listener, &context);
        let status = Status { listener: listener.to_owned(), tls: Tls::new(context), is_stale: Arc::default() };
        let watcher = Watcher {
            status: status.clone(),
            keystore,
            options,
            loaded,
            pending: None,
            decrypted: None,
            failure: None,
        };
        let task = rt::spawn(rt::TaskClass::Admin, watcher.run());
        self.watched.borrow_mut().push((status.clone(), task));
        Ok(status.tls)
    }

    /// Returns the state of all certificates that were opened so far.
    #[cfg_attr(not(feature = "monitoring"), expect(dead_code, reason = "only metrics read it"))]
    pub(crate) fn statuses(&self) -> Vec<Status> {
        self.watched.borrow().iter().map(|(status, _)| status.clone()).collect()
    }
}

impl Status {
    /// Returns the listener, its time of expiry, and whether it is stale.
    #[cfg_attr(not(feature = "monitoring"), expect(dead_code, reason = "only metrics read it"))]
    pub(crate) fn numbers(&self) -> (&str, i64, bool) {
        (&self.listener, self.tls.context().expiry.at, self.is_stale.load(Ordering::Relaxed))
    }
}

/// The reloading of one listener's certificates.
struct Watcher {
    status: Status,
    keystore: Keystore,
    options: ServerOptions,
    /// The texts of the configuration in use.
    loaded: KeystoreTexts,
    /// The result of the last read, if it differs from `loaded`.
    pending: Option<Result<KeystoreTexts, String>>,
    /// The result of decrypting `pending`. Keys are derived only once for each change.
    decrypted: Option<Result<Arc<ListenerStores>, String>>,
    /// The reason why the files cannot be used. It is logged once.
    failure: Option<String>,
}

impl Watcher {
    async fn run(mut self) {
        let mut reminded_at: Option<rt::Instant> = None;
        loop {
            if reminded_at.is_none_or(|at| at.elapsed() >= REMINDER_INTERVAL) && self.warn_of_expiry() {
                reminded_at = Some(rt::now());
            }
            rt::sleep(POLL_INTERVAL).await;
            let read = self.keystore.read().await;
            self.observe(read).await;
        }
    }

    /// Takes the result of one read. Files that have failed are tried again each time, because a
    /// certificate may have become valid.
    async fn observe(&mut self, read: Result<KeystoreTexts, String>) {
        if read.as_ref() == Ok(&self.loaded) {
            (self.pending, self.decrypted) = (None, None);
            self.set_failure(None);
        } else if self.pending.as_ref() == Some(&read) {
            let failure = async { self.load(read?).await }.await.err();
            self.set_failure(failure);
        } else {
            (self.pending, self.decrypted) = (Some(read), None);
        }
    }

    async fn load(&mut self, texts: KeystoreTexts) -> Result<(), String> {
        let decrypted = match self.decrypted.take() {
            Some(known) => known,
            None => self.keystore.decrypt(texts.clone()).await,
        };
        self.decrypted = Some(decrypted.clone());
        let context = decrypted?.context(self.options.clone()).await?;
        let listener = &self.status.listener;
        tracing::info!(listener, expires = show_time(context.expiry.at), "certificates reloaded");
        warn_of_mistakes(listener, &context);
        self.status.tls.replace(context);
        (self.loaded, self.pending, self.decrypted) = (texts, None, None);
        Ok(())
    }

    fn set_failure(&mut self, failure: Option<String>) {
        if let Some(reason) = failure.as_ref().filter(|_| failure != self.failure) {
            let listener = &self.status.listener;
            tracing::error!(listener, "the changed certificates cannot be used, so the previous ones stay: {reason}");
        }
        self.status.is_stale.store(failure.is_some(), Ordering::Relaxed);
        self.failure = failure;
    }

    /// Logs a certificate that expires soon or has expired. Returns whether there is one.
    fn warn_of_expiry(&self) -> bool {
        let (context, now) = (self.status.tls.context(), rt::unix_ms() / 1000);
        let (listener, subject, at) = (&self.status.listener, &context.expiry.subject, context.expiry.at);
        if now > at {
            tracing::error!(listener, subject, at = show_time(at), "a certificate has expired: new connections fail");
        } else if now >= context.expiry.notice_at {
            tracing::warn!(listener, subject, at = show_time(at), "a certificate expires soon: replace its file");
        }
        now >= context.expiry.notice_at
    }
}

fn warn_of_mistakes(listener: &str, context: &Context) {
    context.warnings.iter().for_each(|warning| tracing::warn!(listener, "{warning}"));
}
