//! The memory that is granted for decoded requests.

use std::time::Duration;

use ailurus_client::ClientError;
use ailurus_rt::sim::{DiskFaults, SimConfig};
use ailurus_rt::{self as rt};
use ailurus_wire::create_topics::{CreatableTopic, CreateTopicsRequest};
use ailurus_wire::metadata::{MetadataRequest, MetadataRequestTopic};

use super::on_machine;

/// Returns a request for `count` topics that do not exist. It is many times larger decoded than
/// encoded.
fn named(count: u32) -> MetadataRequest {
    let topic = |number| MetadataRequestTopic { name: Some(format!("{number}").into()), ..Default::default() };
    MetadataRequest { topics: Some((0..count).map(topic).collect()), ..Default::default() }
}

#[test]
fn a_request_that_needs_too_much_memory_to_decode_is_refused() {
    // The shard has 8 MiB, of which one request may decode into 512 KiB.
    on_machine(SimConfig { shards: 1, memory: 8 << 20, ..SimConfig::default() }, |broker| async move {
        let size = size_of::<MetadataRequestTopic>() as u32;
        let fits = (512 << 10) / size;
        assert_eq!(broker.call(9, &named(fits)).await.topics.len(), fits as usize);
        let refused = broker.try_call(9, &named(fits * 2)).await;
        assert!(matches!(refused, Err(ClientError::Lost { .. })), "{refused:?}");
        assert_eq!(broker.call(9, &named(fits)).await.topics.len(), fits as usize);
    });
}

#[test]
fn a_decoded_request_holds_its_memory_until_the_response() {
    let disk = DiskFaults { latency: Duration::from_millis(200), ..DiskFaults::default() };
    on_machine(SimConfig { shards: 1, disk, ..SimConfig::default() }, |broker| async move {
        let topic = |number| CreatableTopic {
            name: format!("{number}").into(),
            num_partitions: 1,
            replication_factor: 1,
            ..Default::default()
        };
        let request =
            CreateTopicsRequest { topics: (0..20).map(topic).collect(), timeout_ms: 60_000, ..Default::default() };
        let memory = ailurus_kafka::testing::memory_for_decoding(&broker.shards.local());
        let all = memory.free();
        let asked = rt::spawn(rt::TaskClass::Kafka, async move { broker.call(5, &request).await });
        // The request is waiting for the disk.
        rt::sleep(Duration::from_millis(50)).await;
        assert!(!asked.is_finished());
        let taken = all - memory.free();
        assert!(taken as usize >= 20 * size_of::<CreatableTopic>(), "{taken} bytes are taken");
        assert_eq!(asked.await.topics.len(), 20);
        assert_eq!(memory.free(), all);
    });
}
