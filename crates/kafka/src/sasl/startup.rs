//! The start of SASL: checks the settings, and creates the first user.

use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_base::sync::oneshot;
use ailurus_cluster::ClusterShard;
use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_rt::{self as rt, Lane};
use ailurus_security as security;
use ailurus_security::sasl::KeySet;
use ailurus_security::users::{self, Credential, DecoyKey, ITERATIONS, ScramHash};
use ailurus_settings::{BrokerConfig, BrokerSettings, Secret};

use super::config::{KeyLocation, SaslConfig};
use crate::listener::ClientListener;
use crate::shard::KafkaShard;

/// The start waits this long for the first user. Without a controller, the broker then serves
/// clients and keeps trying.
const FIRST_USER_WAIT: Duration = Duration::from_secs(5);
const FIRST_USER_RETRY: Duration = Duration::from_secs(1);

/// Checks the settings of SASL. Key sets in files must be readable. Those on the web are not
/// checked, because a broker must be able to start while the issuer is down.
///
/// # Errors
/// A message for the operator.
pub async fn check(settings: &BrokerSettings) -> Result<(), String> {
    first_user(&settings.config())?;
    for listener in ClientListener::all(settings) {
        check_listener(&listener).await.map_err(|reason| format!("listener {}: {reason}", listener.name))?;
    }
    Ok(())
}

async fn check_listener(listener: &ClientListener) -> Result<(), String> {
    if let Some(KeyLocation::File(path)) = SaslConfig::of(listener)?.issuer.map(|issuer| issuer.keys) {
        let read = rt::fs::read(&path).await.map_err(|error| error.to_string());
        let keys = read.and_then(|bytes| KeySet::parse(&bytes));
        keys.map_err(|reason| format!("sasl.oauthbearer.jwks.endpoint.url: {}: {reason}", path.display()))?;
    }
    Ok(())
}

/// Returns the name and the password of the first user, if the settings have them.
fn first_user(config: &BrokerConfig) -> Result<Option<(String, Secret)>, String> {
    match (config.sasl_bootstrap_user.clone(), config.sasl_bootstrap_password.clone()) {
        (None, None) => Ok(None),
        (Some(user), Some(password)) => {
            users::check_name(&user, ailurus_cluster::name_limit(config))
                .map_err(|reason| format!("sasl.bootstrap.user: {reason}"))?;
            Ok(Some((user, password)))
        }
        _ => Err("sasl.bootstrap.user and sasl.bootstrap.password must be set together".to_owned()),
    }
}

/// Prepares all shards for their first connection.
///
/// # Panics
/// If [`check`] refuses the settings.
pub(crate) async fn start(shard: &KafkaShard) {
    let config = |listener: &Arc<ClientListener>| SaslConfig::of(listener).expect("the settings were checked");
    let configs: Vec<_> = shard.listeners().iter().map(config).map(Arc::new).collect();
    shard.sharded().map(Lane::Kafka, move |shard: &Rc<KafkaShard>| shard.sasl().configure(&configs)).await;
    let first = first_user(&shard.settings()).expect("the settings were checked");
    if let Some((user, password)) = first.filter(|_| shard.cluster().state().security().users().count() == 0) {
        let (cluster, (done, is_done)) = (shard.cluster().clone(), oneshot::channel::<()>());
        shard.sasl().spawn(async move {
            create_first_user(&cluster, user, password).await;
            drop(done);
        });
        let _the_task_continues = rt::timeout(FIRST_USER_WAIT, is_done).await;
    }
}

async fn create_first_user(cluster: &ClusterShard, user: String, password: Secret) {
    let salts = ScramHash::ALL.map(|hash| (hash, rt::secret_bytes::<32>()));
    let credential =
        move |(hash, salt): (_, [u8; 32])| Credential::of_password(hash, *ITERATIONS.start(), &salt, password.expose());
    let set = rt::run_blocking(move || salts.map(credential).to_vec()).await;
    let decoy_key = DecoyKey(rt::secret_bytes());
    let command = users::UserAlteration { user: user.clone(), set, remove: Vec::new(), only_as_first: true, decoy_key };
    loop {
        match cluster.submit(Command::Security(vec![security::SecurityCommand::User(command.clone())])).await {
            Ok(Reply::Security(results)) if results.iter().flatten().any(|changes| !changes.is_empty()) => {
                return tracing::info!(user, "created the first user");
            }
            // Another broker was faster.
            Ok(Reply::Security(_)) => return,
            _ => rt::sleep(FIRST_USER_RETRY).await,
        }
    }
}
