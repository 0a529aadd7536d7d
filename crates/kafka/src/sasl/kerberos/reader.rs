//! The current keys of a listener. Only logins cause a read, so an idle broker does nothing.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_base::sync::Semaphore;
use ailurus_rt::{self as rt, Instant};
use ailurus_security::kerberos::error::KerberosError;

use super::config::KerberosListenerConfig;
use super::detached::detached;
use super::files::LoadedKeytab;

/// The broker's one copy of a listener's keytab.
pub(crate) struct KeytabReader {
    config: KerberosListenerConfig,
    /// `None` only if the files became unreadable during the broker's start.
    keytab: RefCell<Option<Arc<LoadedKeytab>>>,
    read_at: Cell<Instant>,
    has_read_failed: Cell<bool>,
    /// Held while the keytab is read.
    reading: Rc<Semaphore>,
}

impl KeytabReader {
    /// Reads the files. If they have become unusable since their check, the logins try again.
    pub(crate) async fn start(config: KerberosListenerConfig) -> Rc<Self> {
        let reader = Rc::new(KeytabReader {
            config,
            keytab: RefCell::default(),
            read_at: Cell::new(rt::now()),
            has_read_failed: Cell::new(false),
            reading: Semaphore::new(1),
        });
        reader.clone().read().await;
        reader
    }

    /// Returns the keys, after reading the keytab unless the latest attempt is younger than `age`.
    pub(super) async fn keytab_within(self: Rc<Self>, age: Duration) -> Result<Arc<LoadedKeytab>, KerberosError> {
        let is_old = || self.read_at.get().elapsed() >= age;
        if is_old() {
            let turn = self.reading.acquire(1).await;
            if is_old() {
                detached(turn, self.clone().read()).await?;
            }
        }
        self.keytab.borrow().clone().ok_or(KerberosError::Refused("the broker cannot read its keytab"))
    }

    /// After a failure, the previous keys stay in use. Only changes are logged.
    async fn read(self: Rc<Self>) {
        let previous = self.keytab.borrow().clone();
        let loaded = match previous.clone() {
            Some(previous) => previous.reload().await,
            None => LoadedKeytab::load(&self.config).await,
        };
        self.read_at.set(rt::now());
        let had_failed = self.has_read_failed.replace(loaded.is_err());
        match loaded {
            Ok(keytab) if had_failed || previous.is_none_or(|it| it.digest != keytab.digest) => {
                tracing::info!(
                    path = keytab.path,
                    default_realm = keytab.acceptor.default_realm(),
                    "loaded the keytab"
                );
                self.keytab.replace(Some(keytab));
            }
            Err(error) if !had_failed => {
                tracing::warn!(error, "cannot load the keytab; any previous keys stay in use")
            }
            Ok(_) | Err(_) => {}
        }
    }
}
