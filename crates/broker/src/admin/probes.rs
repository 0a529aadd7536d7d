//! The probes of the admin server: the process lives, the broker serves, and it can be restarted.

use std::rc::Rc;

use ailurus_admin::{Gather, HealthCheck, Probe, ProbeResult, Unanswered};
use ailurus_cluster::ClusterShard;
use ailurus_cluster::health::Finding;
use ailurus_cluster::health::survey;
use ailurus_cluster::shard::status::Presence;
use ailurus_kafka::KafkaShard;
use ailurus_kafka::sasl::verify::listener_without_keys;
use ailurus_rt::{Outside, Sharded};
use serde_json::{Value, json};

use crate::admin::gather::{ask_first, gather};

/// Returns the probe that succeeds if every shard responds.
pub(crate) fn liveness(cluster: Sharded<ClusterShard>) -> HealthCheck {
    let outside = Outside::get();
    Box::new(move || gather(outside.clone(), cluster, async |_| (), |answers| answers.len() as u16))
}

/// Like [`liveness`], but the probe also fails while the broker stops. Other brokers have no part
/// in it, so their failure never takes this one out of a load balancer.
pub(crate) fn readiness(cluster: Sharded<ClusterShard>) -> HealthCheck {
    let outside = Outside::get();
    let ask = async |local: Rc<ClusterShard>| is_stopping(&local);
    let count = |all: Vec<bool>| if all.contains(&true) { Err(stopping()) } else { Ok(all.len() as u16) };
    Box::new(move || {
        let shards = gather(outside.clone(), cluster, ask, count);
        Box::pin(async { shards.await? })
    })
}

fn is_stopping(local: &ClusterShard) -> bool {
    local.broker_status(local.node()).is_some_and(|status| status.presence == Presence::Stopping)
}

/// Like [`liveness`], but the probe also fails while the broker turns clients away: it stops,
/// reaches no majority, or cannot verify tokens. The failure of a minority of the brokers does not
/// take this one out of service.
pub(crate) fn serving(cluster: Sharded<ClusterShard>, kafka: Sharded<KafkaShard>) -> HealthCheck {
    let outside = Outside::get();
    let ask = async |local: Rc<ClusterShard>| match is_stopping(&local) {
        true => Err(stopping()),
        false if local.is_cut_off() => Err(Unanswered("the broker reaches no majority of the brokers".to_owned())),
        false => Ok(()),
    };
    Box::new(move || {
        let shards = gather(outside.clone(), cluster, ask, |all| all.into_iter().collect::<Result<Vec<()>, _>>());
        let keys = missing_keys(outside.clone(), kafka);
        Box::pin(async {
            let shards = shards.await??.len() as u16;
            keys.await?.map_or(Ok(shards), |what| Err(Unanswered(what)))
        })
    })
}

/// Returns the probe that succeeds unless a later restart would interrupt less than one now. It
/// also fails while this broker cannot verify tokens, so that a rolling restart does not continue.
pub(crate) fn restart(cluster: Sharded<ClusterShard>, kafka: Sharded<KafkaShard>) -> Probe {
    let outside = Outside::get();
    let ask = async |local: Rc<ClusterShard>| survey::health(&local).await.map(|health| health.against_restart());
    Box::new(move || {
        let (findings, keys) = (ask_first(outside.clone(), cluster, ask), missing_keys(outside.clone(), kafka));
        Box::pin(async { Ok(verdict(&findings.await?.map_err(|_| stopping())?, keys.await?)) })
    })
}

/// Returns a sentence about a listener that cannot verify tokens, if there is one.
fn missing_keys(outside: Outside, kafka: Sharded<KafkaShard>) -> Gather<Option<String>> {
    ask_first(outside, kafka, async |shard: Rc<KafkaShard>| {
        listener_without_keys(&shard).map(|name| format!("listener {name} has no keys to verify tokens with"))
    })
}

/// Returns the error of a source that is asked while the broker stops.
pub(crate) fn stopping() -> Unanswered {
    Unanswered("the broker is stopping".to_owned())
}

fn verdict(findings: &[Finding], missing_keys: Option<String>) -> ProbeResult {
    let value = |Finding { diagnosis, count, partitions, .. }: &Finding| {
        json!({
            "what": diagnosis.what, "why": diagnosis.why, "next": diagnosis.next, "count": count, "partitions": partitions,
        })
    };
    let list = |is_problem| -> Vec<Value> {
        findings.iter().filter(|finding| finding.diagnosis.is_problem == is_problem).map(value).collect()
    };
    let (mut against, unavoidable) = (list(true), list(false));
    against.extend(missing_keys.map(|what| {
        let why = "no usable key was loaded from sasl.oauthbearer.jwks.endpoint.url; other brokers would have none \
                   after a restart either";
        let next = "find the reason in this broker's log, and wait until the keys are loaded";
        json!({ "what": what, "why": why, "next": next, "count": 0, "partitions": [] })
    }));
    let is_ok = against.is_empty();
    let json = json!({ "status": if is_ok { "ok" } else { "wait" }, "against": against, "unavoidable": unavoidable });
    ProbeResult { is_ok, json: format!("{json}\n") }
}
