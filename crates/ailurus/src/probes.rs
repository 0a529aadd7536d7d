//! The probes of the admin server: the process lives, the broker serves, and it can be restarted.

use std::rc::Rc;

use ailurus_admin::{Health, Probe, Unanswered, Verdict};
use ailurus_cluster::health::Finding;
use ailurus_cluster::status::Presence;
use ailurus_cluster::{Cluster, survey};
use ailurus_rt::{Outside, Sharded};
use serde_json::{Value, json};

use crate::gather::{ask_first, gather};

/// Returns the probe that succeeds if every shard responds.
pub(crate) fn liveness(cluster: Sharded<Cluster>) -> Health {
    let outside = Outside::get();
    Box::new(move || gather(outside.clone(), cluster, async |_| (), |answers| answers.len() as u16))
}

/// Like [`liveness`], but the probe fails once the broker stops. It does not depend on other
/// brokers, because their failure must not take this one out of service.
pub(crate) fn serving(cluster: Sharded<Cluster>) -> Health {
    let outside = Outside::get();
    let stops = async |local: Rc<Cluster>| {
        local.broker_status(local.node()).is_some_and(|status| status.presence == Presence::Stopping)
    };
    Box::new(move || {
        let shards = gather(outside.clone(), cluster, stops, |all| (!all.contains(&true)).then_some(all.len() as u16));
        Box::pin(async { shards.await?.ok_or_else(stopping) })
    })
}

/// Returns the probe that succeeds unless a later restart would interrupt less than one now.
pub(crate) fn restart(cluster: Sharded<Cluster>) -> Probe {
    let outside = Outside::get();
    let ask = async |local: Rc<Cluster>| survey::health(&local).await.map(|health| health.against_restart());
    Box::new(move || {
        let findings = ask_first(outside.clone(), cluster, ask);
        Box::pin(async { Ok(verdict(&findings.await?.map_err(|_| stopping())?)) })
    })
}

/// Returns the error of a source that is asked while the broker stops.
pub(crate) fn stopping() -> Unanswered {
    Unanswered("the broker is stopping".to_owned())
}

fn verdict(findings: &[Finding]) -> Verdict {
    let value = |Finding { diagnosis, count, partitions, .. }: &Finding| {
        json!({
            "what": diagnosis.what, "why": diagnosis.why, "next": diagnosis.next, "count": count, "partitions": partitions,
        })
    };
    let list = |is_problem| -> Vec<Value> {
        findings.iter().filter(|finding| finding.diagnosis.is_problem == is_problem).map(value).collect()
    };
    let (against, unavoidable) = (list(true), list(false));
    let is_ok = against.is_empty();
    let json = json!({ "status": if is_ok { "ok" } else { "wait" }, "against": against, "unavoidable": unavoidable });
    Verdict { is_ok, json: format!("{json}\n") }
}
