//! The metrics that clients send (KIP-714), and the broker's metrics about them. Shard 0
//! supplies the reports. They are converted on the thread of the admin HTTP server.

use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_admin::{Family, Gather, MetricKind, Number, Sample};
use ailurus_kafka::KafkaShard;
use ailurus_kafka::telemetry::{self, Scrape};
use ailurus_model::ShardId;
use ailurus_rt::{self as rt, Outside, Sharded};
use ailurus_wire::ErrorCode;

use crate::admin::gather::ask_first;

const _: () = assert!(matches!(telemetry::OWNER, ShardId(0)), "the first shard is asked for the reports");

/// Returns the families of telemetry.
pub(crate) fn gather_all(outside: Outside, kafka: Sharded<KafkaShard>) -> Gather<Vec<Family>> {
    let scrape = ask_first(outside, kafka, async |owner: Rc<KafkaShard>| owner.telemetry().scrape(rt::now()));
    Box::pin(async move {
        scrape.await.map(|scrape| own_families(&scrape).into_iter().chain(client_families(&scrape)).collect())
    })
}

/// Returns the broker's metrics about telemetry.
pub(crate) fn own_families(scrape: &Scrape) -> Vec<Family> {
    let pushes = Family::counter("ailurus_telemetry_pushes_total", "Requests in which clients sent metrics, by error.");
    let count = |family: Family, (code, count): (&i16, &u64)| {
        family.count(&[("error", &ErrorCode::from_code(*code).name())], *count)
    };
    vec![
        scrape.pushes.iter().fold(pushes, count),
        Family::gauge("ailurus_telemetry_clients", "Client instances that were asked for metrics.")
            .level(&[], scrape.instances as f64),
        Family::gauge("ailurus_telemetry_bytes", "The part of `telemetry.memory.bytes` that is in use.")
            .level(&[], scrape.bytes as f64),
        Family::counter(
            "ailurus_telemetry_dropped_series_total",
            "Series of clients that were left out because of their size or type.",
        )
        .count(&[], scrape.dropped_series),
    ]
}

/// Returns the metrics of clients. They have no type, because clients may disagree about it.
fn client_families(scrape: &Scrape) -> impl Iterator<Item = Family> {
    let mut by_name: BTreeMap<&str, Vec<Sample>> = BTreeMap::new();
    for (name, labels, value) in scrape.reports.iter().flat_map(|report| report.series()) {
        let labels = labels.iter().map(|(name, value)| (name.clone().into(), value.clone())).collect();
        by_name.entry(name).or_default().push(Sample { labels, number: Number::Level(value) });
    }
    let help = "The latest value that a client has sent.";
    by_name.into_iter().map(move |(name, samples)| Family {
        name: name.to_owned().into(),
        help,
        kind: MetricKind::Untyped,
        samples,
    })
}
