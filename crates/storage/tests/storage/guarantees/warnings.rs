//! Tests that ordinary events cause no warnings.

use ailurus_storage::Departure;

use super::*;
use crate::logged::warnings_of;

#[test]
fn a_log_that_leaves_its_shard_while_retention_waits_for_it_causes_no_warning() {
    let test = async || {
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
    };
    assert_eq!(warnings_of(|| sim(1, DiskFaults::default()).run(test).finished()), [""; 0]);
}
