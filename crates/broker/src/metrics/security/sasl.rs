//! The metrics of SASL. Their labels never contain the names of users.

use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_admin::{Family, Gather};
use ailurus_kafka::KafkaShard;
use ailurus_kafka::sasl::Counted;
use ailurus_rt::{Outside, Sharded};
use ailurus_security::sasl::Mechanism;

use crate::admin::gather::gather;

/// The events of one shard, each with the name of its listener and its count.
pub(crate) type Events = Vec<(String, Counted, u64)>;

/// Returns the families of all shards together.
pub(crate) fn gather_all(outside: Outside, kafka: Sharded<KafkaShard>) -> Gather<Vec<Family>> {
    gather(outside, kafka, async |shard| ask(&shard), families)
}

fn ask(shard: &Rc<KafkaShard>) -> Events {
    let named = |((listener, event), count): ((usize, _), _)| (shard.listeners()[listener].name.clone(), event, count);
    shard.sasl_counts().into_iter().map(named).collect()
}

pub(crate) fn families(shards: Vec<Events>) -> Vec<Family> {
    let mut sums = BTreeMap::<(String, Counted), u64>::new();
    for (listener, event, count) in shards.into_iter().flatten() {
        *sums.entry((listener, event)).or_default() += count;
    }
    let mut ended = Family::counter("ailurus_sasl_authentications_total", "Authentications with SASL that have ended.");
    let mut expired = Family::counter(
        "ailurus_sasl_expired_sessions_total",
        "Connections closed because their client did not authenticate again in time.",
    );
    let mut loads = Family::counter("ailurus_sasl_key_loads_total", "Attempts to load the public keys for tokens.");
    let outcome = |succeeded| if succeeded { "succeeded" } else { "failed" };
    for ((listener, event), count) in sums {
        match event {
            Counted::Authentication { mechanism, is_repeated, succeeded } => {
                let (mechanism, outcome) = (mechanism.map_or("none", Mechanism::name), outcome(succeeded));
                let kind = if is_repeated { "repeated" } else { "first" };
                ended = ended.count(
                    &[("listener", &listener), ("mechanism", &mechanism), ("kind", &kind), ("outcome", &outcome)],
                    count,
                );
            }
            Counted::Expiry => expired = expired.count(&[("listener", &listener)], count),
            Counted::KeyLoad { succeeded } => {
                loads = loads.count(&[("listener", &listener), ("outcome", &outcome(succeeded))], count);
            }
        }
    }
    vec![ended, expired, loads]
}
