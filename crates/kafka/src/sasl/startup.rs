//! The start of SASL: checks the settings, and creates the first users.

use std::collections::BTreeMap;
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
use ailurus_settings::{BrokerConfig, BrokerSettings};

use super::config::{KeyLocation, SaslConfig};
use super::kerberos::files::LoadedKeytab;
use crate::listener::ClientListener;
use crate::shard::KafkaShard;

/// The start waits this long for the first user. Without a controller, the broker then serves
/// clients and keeps trying.
const FIRST_USER_WAIT: Duration = Duration::from_secs(5);
const FIRST_USER_RETRY: Duration = Duration::from_secs(1);
/// The first users are one command of the controller. Their passwords delay the first start.
const FIRST_USERS_MAX: usize = 1000;

/// Checks the settings of SASL. Keytabs and key sets in files must be readable. Key sets on the web
/// are not checked, because a broker must be able to start while the issuer is down.
///
/// # Errors
/// A message for the operator.
pub async fn check(settings: &BrokerSettings) -> Result<(), String> {
    first_users(&settings.config())?;
    for listener in ClientListener::all(settings) {
        check_listener(&listener).await.map_err(|reason| format!("listener {}: {reason}", listener.name))?;
    }
    Ok(())
}

async fn check_listener(listener: &ClientListener) -> Result<(), String> {
    let config = SaslConfig::of(listener)?;
    if let Some(kerberos) = &config.kerberos {
        LoadedKeytab::load(kerberos).await?;
    }
    if let Some(KeyLocation::File(path)) = config.issuer.map(|issuer| issuer.keys) {
        let read = rt::fs::read(&path).await.map_err(|error| error.to_string());
        let keys = read.and_then(|bytes| KeySet::parse(&bytes));
        keys.map_err(|reason| format!("sasl.oauthbearer.jwks.endpoint.url: {}: {reason}", path.display()))?;
    }
    Ok(())
}

/// Returns the names and the passwords of the users that a new cluster gets.
fn first_users(config: &BrokerConfig) -> Result<BTreeMap<String, String>, String> {
    let check = |setting: &str, user: &str| {
        users::check_name(user, ailurus_cluster::name_limit(config)).map_err(|reason| format!("{setting}: {reason}"))
    };
    let mut all = BTreeMap::new();
    let lines = config.sasl_bootstrap_users.iter().flat_map(|text| text.expose().lines());
    for (number, line) in (1..).zip(lines).filter(|(_, line)| !line.trim().is_empty()) {
        let place = format!("sasl.bootstrap.users, line {number}");
        let pair = line.split_once('=').filter(|(_, password)| !password.is_empty());
        let (user, password) = pair.ok_or_else(|| format!("{place}: write NAME=PASSWORD"))?;
        check(&place, user.trim())?;
        if all.insert(user.trim().to_owned(), password.to_owned()).is_some() {
            return Err(format!("{place}: an earlier line has the same name"));
        }
    }
    match (&config.sasl_bootstrap_user, &config.sasl_bootstrap_password) {
        (None, None) => {}
        (Some(user), Some(password)) => {
            check("sasl.bootstrap.user", user)?;
            all.insert(user.clone(), password.expose().to_owned());
        }
        _ => return Err("sasl.bootstrap.user and sasl.bootstrap.password must be set together".to_owned()),
    }
    match all.len() > FIRST_USERS_MAX {
        true => Err(format!("sasl.bootstrap.users has more than {FIRST_USERS_MAX} users; use `ailurus user create`")),
        false => Ok(all),
    }
}

/// Prepares all shards for their first connection.
///
/// # Panics
/// If [`check`] refuses the settings.
pub(crate) async fn start(shard: &KafkaShard) {
    let mut configs = Vec::new();
    for listener in shard.listeners() {
        let config = SaslConfig::of(listener).expect("the settings were checked");
        if let Some(kerberos) = config.kerberos.clone() {
            shard.sasl().kerberos.add_listener(listener.index, kerberos).await;
        }
        configs.push(Arc::new(config));
    }
    shard.sharded().map(Lane::Kafka, move |shard: &Rc<KafkaShard>| shard.sasl().configure(&configs)).await;
    if shard.settings().delegation_token_secret_key.is_some() && shard.settings().allow_everyone_if_no_acl_found {
        tracing::warn!(
            "with allow.everyone.if.no.acl.found, every user can get the delegation tokens of any other user, unless \
             ACLs name the User * and the DelegationToken *"
        );
    }
    let first = first_users(&shard.settings()).expect("the settings were checked");
    if !first.is_empty() && !has_users(shard.cluster()) {
        let (cluster, (done, is_done)) = (shard.cluster().clone(), oneshot::channel::<()>());
        shard.sasl().spawn(async move {
            create_first_users(&cluster, first).await;
            drop(done);
        });
        let _the_task_continues = rt::timeout(FIRST_USER_WAIT, is_done).await;
    }
}

fn has_users(cluster: &ClusterShard) -> bool {
    cluster.state().security().users().count() > 0
}

/// Creates all users with one command, so that a crash leaves all of them or none.
async fn create_first_users(cluster: &ClusterShard, first: BTreeMap<String, String>) {
    let (names, mut commands) = (first.keys().cloned().collect::<Vec<_>>().join(", "), Vec::new());
    for (user, password) in first {
        let salts = ScramHash::ALL.map(|hash| (hash, rt::secret_bytes::<32>()));
        let credential =
            move |(hash, salt): (_, [u8; 32])| Credential::of_password(hash, *ITERATIONS.start(), &salt, &password);
        let set = rt::run_blocking(move || salts.map(credential).to_vec()).await;
        let decoy_key = DecoyKey(rt::secret_bytes());
        // The controller decides in order, so the first user exists when it comes to the second.
        let only_as_first = commands.is_empty();
        let alteration = users::UserAlteration { user, set, remove: Vec::new(), only_as_first, decoy_key };
        commands.push(security::SecurityCommand::User(alteration));
    }
    while !has_users(cluster) {
        match cluster.submit(Command::Security(commands.clone())).await {
            Ok(Reply::Security(results)) if results.iter().flatten().any(|changes| !changes.is_empty()) => {
                return tracing::info!(user = names, "created the first user");
            }
            // Another broker was faster.
            Ok(Reply::Security(_)) => return,
            _ => rt::sleep(FIRST_USER_RETRY).await,
        }
    }
}
