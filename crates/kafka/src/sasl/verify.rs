//! Verifies passwords and bearer tokens. The admin HTTP server accepts the same ones as the
//! listeners.

use std::net::IpAddr;
use std::rc::Rc;
use std::time::Duration;

use ailurus_rt::{self as rt, Lane};
use ailurus_security::sasl::{Failure, Grant, Mechanism, PasswordCheck, Proof};

use super::delegation;
use super::keys::LOADER;
use crate::connection::client_context::ClientContext;
use crate::shard::KafkaShard;

/// A token with an unknown key waits this long for newer keys.
const KEYS_WAIT_MAX: Duration = Duration::from_secs(5);

/// Verifies the proof of a connection's client.
pub(super) async fn proof(shard: &KafkaShard, client: &ClientContext, proof: Proof) -> Result<Grant, Failure> {
    let listener = client.listener().index;
    match proof {
        Proof::Verified(grant) => Ok(grant),
        Proof::Delegation(id, proof) => Box::pin(delegation::verify(shard, &id, &proof)).await,
        Proof::Token(text) => token_of_listener(shard, listener, &text).await,
        Proof::Password { user, password } => {
            let config = shard.sasl().config(listener);
            match config.listed.check(&user, &password) {
                // This also runs for a listed user, so that the time does not tell who is listed.
                Err(failure) if config.has_stored_passwords() => {
                    let stored = stored_password(shard, client.address().ip(), &user, &password).await;
                    stored.map_err(|other| if other == Failure::UnknownUser { failure } else { other })?;
                }
                listed => listed?,
            }
            Ok(Grant { user, ..Grant::default() })
        }
    }
}

/// Checks the password of a stored user for a client at `address`. The CPU time of these checks is
/// limited, so this may wait.
///
/// # Errors
/// The user is unknown, or the password is wrong.
pub async fn stored_password(shard: &KafkaShard, address: IpAddr, user: &str, password: &str) -> Result<(), Failure> {
    let check = PasswordCheck::new(shard.cluster().state().security().users(), user, password);
    shard.sasl().passwords.check(check, address).await
}

/// Returns whether a client has logged in with the password of a user that was deleted since.
pub(crate) fn is_deleted_user(shard: &KafkaShard, client: &ClientContext) -> bool {
    let principal = client.principal();
    let was_stored = match client.session().mechanism() {
        Some(Mechanism::Plain) => !shard.sasl().config(client.listener().index).listed.contains(principal.name()),
        mechanism => mechanism.and_then(Mechanism::scram_hash).is_some(),
    };
    was_stored && shard.cluster().state().security().users().credentials(principal.name()).is_empty()
}

/// Returns whether a listener accepts the passwords of stored users.
pub fn accepts_stored_passwords(shard: &KafkaShard) -> bool {
    shard.listeners().iter().any(|listener| {
        let config = shard.sasl().config(listener.index);
        let has_password = |mechanism: &Mechanism| *mechanism == Mechanism::Plain || mechanism.scram_hash().is_some();
        config.has_stored_passwords() && config.mechanisms.iter().any(has_password)
    })
}

/// Verifies a token by the rules of the first listener with OAUTHBEARER.
///
/// # Errors
/// There is no such listener, or it does not accept the token.
pub async fn token(shard: &KafkaShard, token: &str) -> Result<Grant, Failure> {
    let listener = (0..shard.listeners().len()).find(|listener| shard.sasl().config(*listener).issuer.is_some());
    token_of_listener(shard, listener.ok_or(Failure::MechanismNotEnabled)?, token).await
}

/// Returns the name of the first listener with OAUTHBEARER that has no key to verify tokens with.
pub fn listener_without_keys(shard: &KafkaShard) -> Option<String> {
    let has_keys = |index| shard.sasl().keys(index).set().is_some_and(|set| set.count() > 0);
    let mut with_tokens = shard.listeners().iter().filter(|it| shard.sasl().config(it.index).issuer.is_some());
    with_tokens.find(|it| !has_keys(it.index)).map(|it| it.name.clone())
}

async fn token_of_listener(shard: &KafkaShard, listener: usize, token: &str) -> Result<Grant, Failure> {
    let rules = &shard.sasl().config(listener).issuer.as_ref().expect("the listener has OAUTHBEARER").rules;
    let keys = shard.sasl().keys(listener);
    let verify = || rules.verify(token, &*keys.set().ok_or(Failure::NoKeys)?, rt::unix_ms());
    let (user, valid_for) = match verify() {
        Err(Failure::UnknownKey | Failure::NoKeys) => {
            let loads = keys.loads.get();
            let demand = move |loader: &Rc<KafkaShard>| loader.sasl().keys(listener).demand_load(rt::now());
            if shard.sharded().on(LOADER, Lane::Kafka, demand).await {
                let _the_keys_decide = rt::timeout(KEYS_WAIT_MAX, keys.loads.until(|now| now > loads)).await;
            }
            verify()?
        }
        verified => verified?,
    };
    Ok(Grant { user, valid_for: Some(valid_for), ..Grant::default() })
}
