//! Keeps credentials in use while their refresh fails.
//!
//! The library refreshes credentials minutes before they expire, and fails each request if that
//! does not work. It does not tell when they expire, so the store decides whether they are valid.

#![allow(clippy::disallowed_types, reason = "the library needs `Sync`; only the store's thread takes the lock")]

use std::fmt::{self, Debug};
use std::pin::Pin;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use object_store::CredentialProvider;
use tokio::time::{Instant, timeout};

use crate::failure;

/// Time limit for obtaining credentials.
const OBTAIN_TIME_MAX: Duration = Duration::from_secs(60);
/// Time for which requests wait for a refresh before they use the credentials that they have.
const REFRESH_TIME_MAX: Duration = Duration::from_secs(10);
/// The pause after a failed refresh.
const REFRESH_PAUSE: Duration = Duration::from_secs(5);

type AnyProvider<T> = Arc<dyn CredentialProvider<Credential = T>>;

/// A source of credentials that returns the last ones while its refresh fails.
pub(crate) struct LastingCredentials<T> {
    source: AnyProvider<T>,
    known: Mutex<KnownCredentials<T>>,
}

struct KnownCredentials<T> {
    last: Option<Arc<T>>,
    /// The reason why the last refresh has failed, and the time of the next attempt.
    failure: Option<(String, Instant)>,
}

impl<T> LastingCredentials<T> {
    pub(crate) fn new(source: AnyProvider<T>) -> Arc<LastingCredentials<T>> {
        Arc::new(LastingCredentials { source, known: Mutex::new(KnownCredentials { last: None, failure: None }) })
    }

    /// Returns the reason why the credentials in use are old, if they are.
    pub(crate) fn failure(&self) -> Option<String> {
        self.known().failure.as_ref().map(|(why, _)| why.clone())
    }

    pub(crate) async fn get(&self) -> object_store::Result<Arc<T>> {
        let limit = match &mut *self.known() {
            KnownCredentials { last: Some(last), failure: Some((_, next)) } => {
                if Instant::now() < *next {
                    return Ok(last.clone());
                }
                // Only this request waits for the attempt.
                *next = Instant::now() + OBTAIN_TIME_MAX;
                OBTAIN_TIME_MAX
            }
            KnownCredentials { last: Some(_), failure: None } => REFRESH_TIME_MAX,
            KnownCredentials { last: None, .. } => OBTAIN_TIME_MAX,
        };
        let late = |_| Err(failure::other(format!("no answer within {} s", limit.as_secs())));
        let obtained = timeout(limit, self.source.get_credential()).await.unwrap_or_else(late);
        let mut known = self.known();
        match (obtained, known.last.clone()) {
            (Ok(new), _) => {
                *known = KnownCredentials { last: Some(new.clone()), failure: None };
                Ok(new)
            }
            (Err(error), Some(last)) => {
                known.failure = Some((failure::text_of(&error), Instant::now() + REFRESH_PAUSE));
                Ok(last)
            }
            (Err(error), None) => Err(error),
        }
    }

    fn known(&self) -> MutexGuard<'_, KnownCredentials<T>> {
        self.known.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl<T> Debug for LastingCredentials<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("LastingCredentials")
    }
}

impl<T: Send + Sync> CredentialProvider for LastingCredentials<T> {
    type Credential = T;

    fn get_credential<'a: 'f, 'f>(&'a self) -> Pin<Box<dyn Future<Output = object_store::Result<Arc<T>>> + Send + 'f>>
    where
        Self: 'f,
    {
        Box::pin(self.get())
    }
}
