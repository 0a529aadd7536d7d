//! Tests that ordinary events cause no warnings.

use std::sync::mpsc::{Sender, channel};

use ailurus_storage::Departure;
use tracing::span::{Attributes, Id, Record};
use tracing::{Event, Level, Metadata, Subscriber};

use super::*;

/// Sends the fields of each warning and each error.
struct WarningSender(Sender<String>);

impl Subscriber for WarningSender {
    fn enabled(&self, metadata: &Metadata<'_>) -> bool {
        *metadata.level() <= Level::WARN
    }

    fn event(&self, event: &Event<'_>) {
        self.0.send(format!("{event:?}")).expect("the test has the receiver");
    }

    fn new_span(&self, _: &Attributes<'_>) -> Id {
        Id::from_u64(1)
    }

    fn record(&self, _: &Id, _: &Record<'_>) {}

    fn record_follows_from(&self, _: &Id, _: &Id) {}

    fn enter(&self, _: &Id) {}

    fn exit(&self, _: &Id) {}
}

#[test]
fn a_log_that_leaves_its_shard_while_retention_waits_for_it_causes_no_warning() {
    let (sender, warnings) = channel();
    let _subscriber = tracing::subscriber::set_default(WarningSender(sender));
    sim(1, DiskFaults::default())
        .run(|| async {
            let (_dir, storage, _) = open().await;
            let config = LogConfig { segment_bytes: 1 << 10, ..LogConfig::keeping() };
            let log = storage.create_log(id(1), config.clone()).await.expect("it is created");
            for _ in 0..20 {
                commit(&log, append(&log, 600)).await;
            }
            let departure = Departure::begin(&storage, log.clone()).await.expect("it may leave");
            log.set_config(LogConfig { delete: true, retention_bytes: Some(1), ..config });
            until(|| log.log_start().offset > Offset::ZERO).await;
            rt::sleep(tiny().clean_interval).await;
            let _departed = departure.leave();
            rt::sleep(tiny().clean_interval).await;
        })
        .finished();
    assert_eq!(warnings.try_iter().collect::<Vec<_>>(), [""; 0]);
}
