//! The metrics of the audit log. A broker without `audit.enable` has none.

use std::rc::Rc;

use ailurus_admin::{Family, Source};
use ailurus_kafka::KafkaShard;
use ailurus_kafka::audit::OutputStats;
use ailurus_rt::{Outside, Sharded};
use ailurus_security::audit::Category;

use crate::admin::gather::gather;

/// The numbers of one shard.
#[derive(Default)]
pub(crate) struct ShardAuditMetrics {
    /// Every shard has the same outputs.
    pub(crate) outputs: Vec<(&'static str, OutputStats)>,
    pub(crate) refused: u64,
}

/// Returns the source of these metrics. Must be called on a shard.
pub(crate) fn source(kafka: Sharded<KafkaShard>) -> Source {
    let outside = Outside::get();
    let ask = async |shard: Rc<KafkaShard>| {
        shard
            .recorder()
            .map(|recorder| ShardAuditMetrics { outputs: recorder.stats(), refused: recorder.refused_count() })
    };
    Box::new(move || gather(outside.clone(), kafka, ask, families))
}

/// Sums up the numbers of the shards.
pub(crate) fn families(shards: Vec<Option<ShardAuditMetrics>>) -> Vec<Family> {
    let shards: Vec<ShardAuditMetrics> = shards.into_iter().flatten().collect();
    let Some(first) = shards.first() else { return Vec::new() };
    let mut accepted = Family::counter("ailurus_audit_events_total", "Audit events that were accepted for an output.");
    let mut dropped = Family::counter(
        "ailurus_audit_dropped_events_total",
        "Audit events that found no memory and were only counted.",
    );
    let mut records = Family::counter("ailurus_audit_records_total", "Audit records that have become durable.");
    let mut waiting =
        Family::gauge("ailurus_audit_wait_seconds", "Age of the oldest write of audit records that has not ended.");
    for (place, (output, _)) in first.outputs.iter().enumerate() {
        let all = || shards.iter().map(|shard| &shard.outputs[place].1);
        for category in Category::ALL {
            let labels: [(_, &dyn ToString); 2] = [("output", output), ("category", &category.name())];
            accepted = accepted.count(&labels, all().map(|it| it.accepted[category as usize]).sum());
            dropped = dropped.count(&labels, all().map(|it| it.dropped[category as usize]).sum());
        }
        let labels: [(_, &dyn ToString); 1] = [("output", output)];
        records = records.count(&labels, all().map(|it| it.records).sum());
        waiting = waiting.level(&labels, all().map(|it| it.waiting).max().unwrap_or_default().as_secs_f64());
    }
    let refused =
        Family::counter("ailurus_audit_refused_requests_total", "Requests that `audit.lossless` has refused.");
    vec![accepted, dropped, records, waiting, refused.count(&[], shards.iter().map(|shard| shard.refused).sum())]
}
