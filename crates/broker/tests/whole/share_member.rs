//! A member of the share group `g` for tests, with a connection of its own, and an operator's
//! requests about this group. Both use the topic `t`.

use std::time::Duration;

use ailurus_client::{Client, ClientConfig, Target};
use ailurus_rt as rt;
use ailurus_wire::alter_share_group_offsets::{
    AlterShareGroupOffsetsRequest, AlterShareGroupOffsetsRequestPartition, AlterShareGroupOffsetsRequestTopic,
};
use ailurus_wire::describe_share_group_offsets::{
    DescribeShareGroupOffsetsRequest, DescribeShareGroupOffsetsRequestGroup,
};
use ailurus_wire::find_coordinator::FindCoordinatorRequest;
use ailurus_wire::incremental_alter_configs::{AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest};
use ailurus_wire::share_acknowledge::{
    AcknowledgePartition, AcknowledgeTopic, AcknowledgementBatch, PartitionData, ShareAcknowledgeRequest,
};
use ailurus_wire::share_fetch::{FetchPartition, FetchTopic, ShareFetchRequest, ShareFetchResponse};
use ailurus_wire::share_group_heartbeat::{ShareGroupHeartbeatRequest, ShareGroupHeartbeatResponse};
use ailurus_wire::{ErrorCode, Request, TopicId};

use super::PORT;
use super::cluster::metadata;

pub(super) const ACCEPT: i8 = 1;
pub(super) const RELEASE: i8 = 2;
pub(super) const REJECT: i8 = 3;
pub(super) const RENEW: i8 = 4;

pub(super) struct Member {
    pub(super) client: Client,
    id: &'static str,
    pub(super) topic: TopicId,
    pub(super) partitions: Vec<i32>,
    /// The epoch of the next request in the share session.
    pub(super) epoch: i32,
}

impl Member {
    /// Connects to a host. The member fetches from all partitions of the topic.
    pub(super) async fn at(host: &str, id: &'static str) -> Member {
        Member::at_port(host, PORT, id).await
    }

    pub(super) async fn at_port(host: &str, port: u16, id: &'static str) -> Member {
        let client = Client::new(ClientConfig { bootstrap: vec![format!("{host}:{port}")], ..ClientConfig::default() });
        let topic = client.call_in(Target::Any, 12..=12, &metadata(&["t"])).await.unwrap().topics.remove(0);
        Member { client, id, topic: topic.topic_id, partitions: (0..topic.partitions.len() as i32).collect(), epoch: 0 }
    }

    pub(super) async fn call<R: Request>(&self, version: i16, request: &R) -> R::Response {
        self.client.call_in(Target::Any, version..=version, request).await.unwrap()
    }

    /// Returns the node id of the group's coordinator.
    pub(super) async fn coordinator(&self) -> i32 {
        let found = self.call(3, &FindCoordinatorRequest { key: "g".into(), ..Default::default() }).await;
        assert_eq!(found.error_code, ErrorCode::None);
        found.node_id
    }

    /// Sends a heartbeat, again while the coordinator loads.
    pub(super) async fn heartbeat(&self, member_epoch: i32) -> ShareGroupHeartbeatResponse {
        let request = ShareGroupHeartbeatRequest {
            group_id: "g".into(),
            member_id: self.id.into(),
            member_epoch,
            subscribed_topic_names: (member_epoch == 0).then(|| vec!["t".into()]),
            ..Default::default()
        };
        loop {
            match self.call(1, &request).await {
                told if told.error_code.is_retriable() => rt::sleep(Duration::from_millis(10)).await,
                told => return told,
            }
        }
    }

    /// Joins the group through a host that coordinates it, and returns the member's epoch.
    pub(super) async fn join(&self) -> i32 {
        self.coordinator().await;
        let told = self.heartbeat(0).await;
        assert_eq!(told.error_code, ErrorCode::None);
        told.member_epoch
    }

    /// Returns the next request of the session. It acquires exactly `max_records` if it can, and
    /// does not wait.
    pub(super) fn request(&mut self, max_records: i32) -> ShareFetchRequest {
        let partition = |index: &i32| FetchPartition { partition_index: *index, ..Default::default() };
        self.epoch += 1;
        ShareFetchRequest {
            group_id: Some("g".into()),
            member_id: Some(self.id.into()),
            share_session_epoch: self.epoch - 1,
            max_records,
            batch_size: i32::MAX,
            share_acquire_mode: 1,
            topics: vec![FetchTopic {
                topic_id: self.topic,
                partitions: self.partitions.iter().map(partition).collect(),
            }],
            ..Default::default()
        }
    }

    /// Fetches without waiting, and returns the response as [`shown`] writes it.
    pub(super) async fn fetch(&mut self, max_records: i32) -> String {
        self.poll(max_records, Duration::ZERO).await
    }

    pub(super) async fn poll(&mut self, max_records: i32, wait: Duration) -> String {
        let request = ShareFetchRequest { max_wait_ms: wait.as_millis() as i32, ..self.request(max_records) };
        shown(&self.call(2, &request).await)
    }

    /// Acknowledges ranges of partition 0, each as first offset, last offset and type.
    pub(super) async fn acknowledge(&mut self, ranges: &[(i64, i64, i8)]) -> ErrorCode {
        self.try_acknowledge(ranges).await.map_or_else(|code| code, |partition| partition.error_code)
    }

    pub(super) async fn try_acknowledge(&mut self, ranges: &[(i64, i64, i8)]) -> Result<PartitionData, ErrorCode> {
        let batch = |(first, last, kind): &(i64, i64, i8)| AcknowledgementBatch {
            first_offset: *first,
            last_offset: *last,
            acknowledge_types: vec![*kind],
        };
        let partition =
            AcknowledgePartition { partition_index: 0, acknowledgement_batches: ranges.iter().map(batch).collect() };
        let request = ShareAcknowledgeRequest {
            group_id: Some("g".into()),
            member_id: Some(self.id.into()),
            share_session_epoch: self.epoch,
            is_renew_ack: ranges.iter().any(|range| range.2 == RENEW),
            topics: vec![AcknowledgeTopic { topic_id: self.topic, partitions: vec![partition] }],
        };
        self.epoch += 1;
        let mut told = self.call(2, &request).await;
        told.responses.pop().map(|mut topic| topic.partitions.remove(0)).ok_or(told.error_code)
    }

    /// Changes a setting of the group.
    pub(super) async fn configure(&self, name: &str, value: &str) {
        let config = AlterableConfig { name: name.into(), value: Some(value.into()), ..Default::default() };
        let resource = AlterConfigsResource { resource_type: 32, resource_name: "g".into(), configs: vec![config] };
        let request = IncrementalAlterConfigsRequest { resources: vec![resource], ..Default::default() };
        assert_eq!(self.call(1, &request).await.responses[0].error_code, ErrorCode::None);
    }

    /// Returns the start offset and the lag of each partition that the group has.
    pub(super) async fn offsets(&self) -> Vec<(i64, i64)> {
        let groups = vec![DescribeShareGroupOffsetsRequestGroup { group_id: "g".into(), topics: None }];
        let told = self.call(1, &DescribeShareGroupOffsetsRequest { groups }).await.groups.remove(0);
        assert_eq!(told.error_code, ErrorCode::None);
        told.topics.iter().flat_map(|topic| &topic.partitions).map(|it| (it.start_offset, it.lag)).collect()
    }

    /// Sets the start offset of partition 0.
    pub(super) async fn set_start(&self, start_offset: i64) -> ErrorCode {
        let partitions = vec![AlterShareGroupOffsetsRequestPartition { partition_index: 0, start_offset }];
        let topics = vec![AlterShareGroupOffsetsRequestTopic { topic_name: "t".into(), partitions }];
        let told = self.call(0, &AlterShareGroupOffsetsRequest { group_id: "g".into(), topics }).await;
        told.responses.first().map_or(told.error_code, |topic| topic.partitions[0].error_code)
    }
}

/// Writes the errors and the acquired ranges of a response: `0:3-5#2` stands for the second
/// delivery of the offsets 3 to 5 of partition 0.
pub(super) fn shown(response: &ShareFetchResponse) -> String {
    let mut words: Vec<_> =
        response.error_code.is_error().then(|| response.error_code.to_string()).into_iter().collect();
    for partition in response.responses.iter().flat_map(|topic| &topic.partitions) {
        let index = partition.partition_index;
        let errors = [partition.error_code, partition.acknowledge_error_code];
        words.extend(errors.iter().filter(|code| code.is_error()).map(|code| format!("{index}:{code}")));
        let ranges = partition.acquired_records.iter();
        words.extend(ranges.map(|it| format!("{index}:{}-{}#{}", it.first_offset, it.last_offset, it.delivery_count)));
        assert_eq!(partition.records.as_ref().unwrap().is_empty(), partition.acquired_records.is_empty());
    }
    words.join(" ")
}
