//! Checks a client's ticket on the shard of its connection.
//!
//! A KDC issues tickets with a new key before any keytab has that key. Therefore a ticket that no
//! key decrypts waits a short time for the file to change.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_rt::{self as rt, Lane};
use ailurus_security::kerberos::acceptor::AcceptedTicket;
use ailurus_security::kerberos::error::KerberosError;
use ailurus_security::sasl::Failure;

use super::detached::detached;
use super::files::LoadedKeytab;
use super::state::OWNER;
use crate::connection::client_context::ClientContext;
use crate::shard::KafkaShard;

/// A key that was removed from the keytab is accepted for at most this time.
const KEYTAB_AGE_MAX: Duration = Duration::from_secs(1);
/// The time for which a ticket waits for its key.
const KEY_WAIT_MAX: Duration = Duration::from_secs(2);
/// The interval at which the keytab is read while any number of tickets wait.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A larger token is checked on the thread pool, and only a limited number of them wait.
const SMALL_TOKEN_BYTES: usize = 8 << 10;

/// Verifies the first message of GSSAPI, and returns the answer.
pub(crate) async fn verify(shard: &KafkaShard, client: &ClientContext, token: &[u8]) -> Result<Vec<u8>, Failure> {
    let ticket = check(shard, client.listener().index, token).await?;
    let entry = ticket.replay;
    let admit = move |owner: &Rc<KafkaShard>| owner.sasl().kerberos.replays.borrow_mut().admit(entry);
    let freshness = shard.sharded().on(OWNER, Lane::Kafka, admit).await;
    client.session().take_ticket(ticket, freshness, shard.name_limit())
}

async fn check(shard: &KafkaShard, listener: usize, token: &[u8]) -> Result<AcceptedTicket, KerberosError> {
    let mut keytab = keytab_within(shard, listener, KEYTAB_AGE_MAX).await?;
    let mut outcome = check_with(shard, keytab.clone(), token).await;
    let counted_bytes = if token.len() > SMALL_TOKEN_BYTES { token.len() as u64 } else { 0 };
    let place = shard.sasl().kerberos.waiting_bytes.try_acquire(counted_bytes);
    // A ticket without a place still finds a key that is in the file already.
    let deadline = rt::now() + if place.is_some() { KEY_WAIT_MAX } else { POLL_INTERVAL };
    while matches!(outcome, Err(KerberosError::NoKey { .. } | KerberosError::OtherService)) && rt::now() < deadline {
        rt::sleep(POLL_INTERVAL).await;
        let tried = std::mem::replace(&mut keytab, keytab_within(shard, listener, POLL_INTERVAL).await?);
        if tried.digest != keytab.digest {
            outcome = check_with(shard, keytab.clone(), token).await;
        }
    }
    outcome
}

async fn check_with(
    shard: &KafkaShard,
    keytab: Arc<LoadedKeytab>,
    token: &[u8],
) -> Result<AcceptedTicket, KerberosError> {
    let (now, random) = (rt::unix_ms() / 1000, rt::secret_bytes());
    if token.len() <= SMALL_TOKEN_BYTES {
        return keytab.acceptor.accept(token, now, random);
    }
    let turn = shard.sasl().kerberos.checking.acquire(1).await;
    let token = token.to_vec();
    detached(turn, rt::run_blocking(move || keytab.acceptor.accept(&token, now, random))).await?
}

async fn keytab_within(shard: &KafkaShard, listener: usize, age: Duration) -> Result<Arc<LoadedKeytab>, KerberosError> {
    let ask = move |owner: Rc<KafkaShard>| owner.sasl().kerberos.readers.borrow()[&listener].clone().keytab_within(age);
    shard.sharded().on_async(OWNER, Lane::Kafka, ask).await
}
