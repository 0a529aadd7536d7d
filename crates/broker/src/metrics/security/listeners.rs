//! The metrics of connections that are in the TLS handshake or in SASL.

use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_admin::{Family, Gather};
use ailurus_kafka::KafkaShard;
use ailurus_kafka::stats::Handshake;
use ailurus_rt::{Outside, Sharded};

use crate::admin::gather::gather;

/// The numbers of one shard.
pub(crate) struct Handshakes {
    pub(crate) in_progress: usize,
    /// The handshakes that have ended, by the name of their listener and their outcome.
    pub(crate) ended: Vec<(String, Handshake, u64)>,
}

/// Returns the families of all shards together.
pub(crate) fn gather_all(outside: Outside, kafka: Sharded<KafkaShard>) -> Gather<Vec<Family>> {
    gather(outside, kafka, async |shard| ask(&shard), families)
}

fn ask(shard: &Rc<KafkaShard>) -> Handshakes {
    let mut ended = Vec::new();
    for listener in shard.listeners().iter().filter(|it| it.protocol.has_tls() || it.protocol.has_sasl()) {
        let count = |outcome| (listener.name.clone(), outcome, shard.stats().handshakes(listener.index, outcome));
        ended.extend(Handshake::ALL.map(count));
    }
    Handshakes { in_progress: shard.unauthenticated_count(), ended }
}

pub(crate) fn families(shards: Vec<Handshakes>) -> Vec<Family> {
    let mut sums = BTreeMap::<(&str, &str), u64>::new();
    for (listener, outcome, count) in shards.iter().flat_map(|shard| &shard.ended) {
        *sums.entry((listener, outcome.name())).or_default() += count;
    }
    let ended = Family::counter("ailurus_handshakes_total", "New connections to listeners with TLS or SASL.");
    let count = |family: Family, ((listener, outcome), count): ((&str, &str), u64)| {
        family.count(&[("listener", &listener), ("outcome", &outcome)], count)
    };
    vec![
        sums.into_iter().fold(ended, count),
        Family::gauge("ailurus_connections_unauthenticated", "Connections that are in the TLS handshake or in SASL.")
            .level(&[], shards.iter().map(|shard| shard.in_progress).sum::<usize>() as f64),
    ]
}
