//! Records of the controller's log: changes of the cluster's state. The controller decides each
//! change once, and every shard applies it in the same way.
//!
//! One command yields at most one [`Delta`], which is applied completely or not at all. From time
//! to time the controller appends a [`Snapshot`] of the whole state and deletes the records before
//! it.
//!
//! A delta is stored as the value of the only record of a v2 batch, in the log
//! [`CONTROLLER`]. The value is a format version followed by the delta in postcard's
//! encoding (`docs/formats/controller.md`). New variants are only added at the end. Any other
//! change needs a new version. Records of earlier versions are converted when they are read.

mod types;
mod v1;

use ailurus_model::{Format, PartitionId, ReplicaId, TopicId, TopicIdPartition};

use crate::metadata::brokers::RegisteredListener;

pub use types::{
    Change, Delta, PartitionSnapshot, RegisteredBroker, Snapshot, StoreOwner, StoredReplica, TopicSnapshot,
};

/// The latest version of the encoding.
const FORMAT_VERSION: u8 = Format::ControllerLog.newest() as u8;
/// The encoding of an empty plan. Version 2 lacks the plan, which is the end of a snapshot.
const EMPTY_PLAN: [u8; 7] = [0; 7];
/// The first bytes of a delta that is a snapshot: the number of changes, and the variant.
const SNAPSHOT_START: [u8; 2] = [1, 7];

impl Delta {
    /// Returns the oldest version that is still written and can represent the delta.
    pub(crate) fn version(&self) -> u8 {
        self.changes.iter().map(version_needed).max().unwrap_or(3)
    }

    /// Encodes the delta for storage, in the oldest version that can represent it.
    pub fn encode(&self) -> Vec<u8> {
        let body = postcard::to_vec(self).expect("a delta is plain data, and memory is there");
        let version = self.version();
        let omitted = if self.snapshot().is_some() { lists_lacking(version).len() } else { 0 };
        [&[version], &body[..body.len() - omitted]].concat()
    }

    /// Decodes bytes from [`Delta::encode`].
    ///
    /// # Errors
    /// [`DecodeError`] if the bytes have another version or are malformed.
    pub fn decode(bytes: &[u8]) -> Result<Delta, DecodeError> {
        let (version, body) = bytes.split_first().ok_or(DecodeError::Malformed)?;
        let is_snapshot = body.starts_with(&SNAPSHOT_START);
        let delta = match *version {
            1 => v1::decode(body),
            2 if is_snapshot => postcard::from_bytes(&[body, &EMPTY_PLAN, lists_lacking(3)].concat()),
            3..FORMAT_VERSION if is_snapshot => postcard::from_bytes(&[body, lists_lacking(*version)].concat()),
            2..=FORMAT_VERSION => postcard::from_bytes(body),
            version => return Err(DecodeError::Version(version)),
        };
        let delta: Delta = delta.map_err(|_| DecodeError::Malformed)?;
        let snapshot = delta.changes.iter().any(|change| matches!(change, Change::Snapshot(_)));
        if snapshot && delta.changes.len() > 1 { Err(DecodeError::Malformed) } else { Ok(delta) }
    }
}

/// Returns the oldest version that is still written and can represent `change`. The match has no
/// wildcard, so that a new kind of change cannot lack its version.
fn version_needed(change: &Change) -> u8 {
    let has_named_listener = |broker: &RegisteredBroker| {
        broker.endpoints.iter().any(|it| matches!(it.listener, RegisteredListener::Named(..)))
    };
    match change {
        Change::Delegation(_) => 12,
        Change::Snapshot(snapshot) if !snapshot.delegation_tokens.is_empty() => 12,
        Change::ShardsPinned(..) => 11,
        Change::Snapshot(snapshot) if !snapshot.pinned_shards.is_empty() => 11,
        Change::DeletedTopic(_) => 10,
        Change::Snapshot(snapshot) if !snapshot.deleted_topics.is_empty() => 10,
        Change::Mirror(_) => 9,
        Change::Snapshot(snapshot) if !snapshot.mirrors.is_empty() => 9,
        Change::Restore(_) => 8,
        Change::Snapshot(snapshot) if snapshot.restore.is_some() => 8,
        Change::StoreOwnerSet(_) => 7,
        Change::Snapshot(snapshot) if snapshot.store_owner.is_some() => 7,
        Change::FeatureSet { .. } => 6,
        Change::Snapshot(snapshot) if !snapshot.features.is_empty() => 6,
        Change::BrokerRegistered(broker) if has_named_listener(broker) => 5,
        Change::Snapshot(snapshot) if snapshot.brokers.iter().any(has_named_listener) => 5,
        Change::Security(_) => 5,
        Change::Snapshot(snapshot) if !snapshot.security.is_empty() => 5,
        Change::NamedConfigSet(_) => 4,
        Change::Snapshot(snapshot) if !snapshot.named_configs.is_empty() => 4,
        Change::BrokerRegistered(_)
        | Change::TopicCreated { .. }
        | Change::PartitionCreated { .. }
        | Change::TopicDeleted { .. }
        | Change::TopicConfigSet { .. }
        | Change::BrokerConfigSet { .. }
        | Change::ProducerIdsReserved { .. }
        | Change::Snapshot(_)
        | Change::ReplicasChanged { .. }
        | Change::PartitionRefounded { .. }
        | Change::Plan(_)
        | Change::BrokerRemoved(_) => 3,
    }
}

/// Returns the encoding of the empty lists that a snapshot of `version` lacks at its end. Versions
/// 4, 5, 6 and 9 to 12 have each added one list, and versions 7 and 8 an option.
fn lists_lacking(version: u8) -> &'static [u8] {
    &[0; 9][..usize::from(FORMAT_VERSION - version)]
}

/// The reason why a record of the controller's log cannot be decoded.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub enum DecodeError {
    /// The record has a version that this program does not support.
    #[error("the controller's log has records of format {0}, this version reads formats up to {FORMAT_VERSION}")]
    Version(u8),
    /// The record is not a delta.
    #[error("a record of the controller's log is malformed")]
    Malformed,
}

/// The id of the first replica of the controller's log.
pub const CONTROLLER_REPLICA: ReplicaId = ReplicaId(0);

/// The partition under which the controller's log is stored. No topic of users has this topic id.
pub const CONTROLLER: TopicIdPartition = TopicIdPartition { topic: TopicId(1), partition: PartitionId(0) };

#[cfg(test)]
mod tests {
    use super::*;
    use crate::metadata::brokers::RegisteredEndpoint;
    use crate::metadata::resource_configs::{NamedConfig, NamedKind};

    fn broker() -> RegisteredBroker {
        let endpoints =
            vec![RegisteredEndpoint { listener: RegisteredListener::Shard(2), host: "h".into(), port: 9092 }];
        RegisteredBroker {
            broker: 3,
            directory: Some(5),
            endpoints,
            rack: Some("r".into()),
            address: "c:7".parse().ok(),
            replica: 4,
        }
    }

    #[test]
    fn a_delta_is_decoded_unchanged() {
        let (configs, replicas) = (vec![("retention.ms".into(), "1".into())], vec![StoredReplica { broker: 3, id: 2 }]);
        let delta = Delta {
            changes: vec![
                Change::BrokerRegistered(broker()),
                Change::TopicCreated { id: 9, name: "a".into(), replication_factor: Some(1), configs },
                Change::PartitionCreated { topic: 9, partition: 0, replicas: replicas.clone() },
                Change::TopicConfigSet { topic: 9, name: "retention.ms".into(), value: None },
                Change::BrokerConfigSet { broker: None, name: "log.retention.ms".into(), value: Some("5".into()) },
                Change::ProducerIdsReserved { upto: 1000 },
                Change::ReplicasChanged { topic: 9, partition: 0, replicas },
                Change::TopicDeleted { id: 9 },
            ],
        };
        assert_eq!(Delta::decode(&delta.encode()), Ok(delta));
    }

    fn snapshot(brokers: Vec<RegisteredBroker>, replication_factor: Option<u16>) -> Delta {
        let partitions = vec![PartitionSnapshot {
            replicas: vec![StoredReplica { broker: 1, id: 16 }],
            revision: 2,
            founders: vec![],
            refoundings: 0,
        }];
        let configs = vec![("a".into(), "b".into())];
        let snapshot = Snapshot {
            revision: 3,
            brokers,
            topics: vec![TopicSnapshot { id: 9, name: "t".into(), replication_factor, configs, partitions }],
            broker_configs: vec![(None, "c".into(), "d".into()), (Some(1), "e".into(), "f".into())],
            last_replica_id: 16,
            next_producer_id: 1000,
            plan: Default::default(),
            named_configs: Vec::new(),
            security: Vec::new(),
            features: Vec::new(),
            store_owner: None,
            restore: None,
            mirrors: Vec::new(),
            deleted_topics: Default::default(),
            pinned_shards: Default::default(),
            delegation_tokens: Vec::new(),
        };
        Delta { changes: vec![Change::Snapshot(Box::new(snapshot))] }
    }

    const CONFIGS: [u8; 12] = [2, 0, 1, b'c', 1, b'd', 1, 2, 1, b'e', 1, b'f'];

    /// These bytes are stored on disks. A change of the types that alters them changes the format.
    #[test]
    fn a_snapshot_has_the_documented_format() {
        let delta = snapshot(vec![broker()], Some(3));
        let broker = [6, 1, 5, 1, 1, 2, 1, b'h', 0x84, 0x47, 1, 1, b'r', 1, 1, b'c', 7, 4];
        let topic = [&[9, 1, b't', 1, 3, 1, 1, b'a', 1, b'b'][..], &[1, 1, 2, 16, 2, 0, 0]].concat();
        let bytes = [&[2, 1, 7, 3, 1][..], &broker, &[1], &topic, &CONFIGS, &[16, 0xd0, 0x0f]].concat();
        assert_eq!(delta.encode(), [&[3], &bytes[1..], &EMPTY_PLAN].concat());
        assert_eq!(Delta::decode(&delta.encode()).as_ref(), Ok(&delta));
        assert_eq!(Delta::decode(&bytes), Ok(delta), "version 2 is read");
    }

    #[test]
    fn only_named_settings_need_version_4() {
        let named =
            NamedConfig { kind: NamedKind::Subscription, name: "s".into(), configs: [("a".into(), "b".into())].into() };
        let fields = [1, 1, b's', 1, 1, b'a', 1, b'b'];
        let empty = [1, 7, 0, 0, 0, 0, 0, 0];
        let snapshot = Snapshot { named_configs: vec![named.clone()], ..Snapshot::default() };
        for (change, bytes) in [
            (Change::NamedConfigSet(named), [&[4, 1, 12][..], &fields].concat()),
            (Change::Snapshot(Box::new(snapshot)), [&[4][..], &empty, &EMPTY_PLAN, &[1], &fields].concat()),
            (Change::ProducerIdsReserved { upto: 1 }, vec![3, 1, 6, 2]),
        ] {
            let delta = Delta { changes: vec![change] };
            assert_eq!(delta.encode(), bytes);
            assert_eq!(Delta::decode(&bytes), Ok(delta));
        }
    }

    #[test]
    fn rules_of_security_need_version_5() {
        use ailurus_security::acl::{self, Acl, Operation, ResourceType};
        let rule = ailurus_security::SecurityChange::Acl(acl::AclChange::Added(Acl {
            resource_type: ResourceType::Topic,
            name: "t".into(),
            is_prefix: false,
            principal: "User:a".into(),
            host: "*".into(),
            operation: Operation::Read,
            allows: true,
        }));
        let snapshot = Snapshot { security: vec![rule.clone()], ..Snapshot::default() };
        for change in [Change::Security(rule), Change::Snapshot(Box::new(snapshot))] {
            let delta = Delta { changes: vec![change] };
            assert_eq!(delta.encode()[0], 5);
            assert_eq!(Delta::decode(&delta.encode()), Ok(delta));
        }
    }

    #[test]
    fn listeners_other_than_the_default_need_version_5() {
        for (name, version, bytes) in [("PLAINTEXT", 3, &[1, 2][..]), ("A", 5, &[2, 1, b'A', 1, 2])] {
            let listener = RegisteredListener::new(name, Some(2));
            assert_eq!(postcard::to_vec(&listener).unwrap(), bytes);
            let endpoints = vec![RegisteredEndpoint { listener, host: "h".into(), port: 1 }];
            let broker = RegisteredBroker { endpoints, ..broker() };
            for delta in
                [snapshot(vec![broker.clone()], None), Delta { changes: vec![Change::BrokerRegistered(broker)] }]
            {
                assert_eq!(delta.encode()[0], version);
                assert_eq!(Delta::decode(&delta.encode()), Ok(delta));
            }
        }
    }

    #[test]
    fn levels_of_features_need_version_6() {
        let snapshot = Snapshot { features: vec![("f".into(), 2)], ..Snapshot::default() };
        for (change, bytes) in [
            (Change::FeatureSet { name: "f".into(), level: 2 }, vec![6, 1, 14, 1, b'f', 4]),
            (Change::Snapshot(Box::new(snapshot)), [&[6, 1, 7][..], &[0; 15], &[1, 1, b'f', 4]].concat()),
        ] {
            let delta = Delta { changes: vec![change] };
            assert_eq!(delta.encode(), bytes);
            assert_eq!(Delta::decode(&bytes), Ok(delta));
        }
    }

    #[test]
    fn the_owner_of_a_store_needs_version_7() {
        let owner = StoreOwner { id: 9, is_confirmed: true };
        let snapshot = Snapshot { store_owner: Some(owner), ..Snapshot::default() };
        for (change, bytes) in [
            (Change::StoreOwnerSet(owner), vec![7, 1, 15, 9, 1]),
            (Change::Snapshot(Box::new(snapshot)), [&[7, 1, 7][..], &[0; 16], &[1, 9, 1]].concat()),
        ] {
            let delta = Delta { changes: vec![change] };
            assert_eq!(delta.encode(), bytes);
            assert_eq!(Delta::decode(&bytes), Ok(delta));
        }
    }

    #[test]
    fn a_restore_needs_version_8() {
        use crate::metadata::restore::{Restore, RestoreChange, RestorePoint};
        let point = RestorePoint { object: 9, position: 1, length: 2, crc: 3, end: 4, refoundings: 5 };
        let restore = Restore { generation: 2, is_open: true, points: [(CONTROLLER, point)].into() };
        let snapshot = Snapshot { restore: Some(restore), ..Snapshot::default() };
        let entry = [1, 0, 9, 1, 2, 3, 8, 5];
        for (change, bytes) in [
            (Change::Restore(RestoreChange::Begun(2)), vec![8, 1, 16, 0, 2]),
            (Change::Restore(RestoreChange::Partition(CONTROLLER, point)), [&[8, 1, 16, 1][..], &entry].concat()),
            (Change::Restore(RestoreChange::Ended), vec![8, 1, 16, 2]),
            (Change::Snapshot(Box::new(snapshot)), [&[8, 1, 7][..], &[0; 17], &[1, 2, 1, 1], &entry].concat()),
        ] {
            let delta = Delta { changes: vec![change] };
            assert_eq!(delta.encode(), bytes);
            assert_eq!(Delta::decode(&bytes), Ok(delta));
        }
    }

    #[test]
    fn a_mirror_needs_version_9() {
        use crate::metadata::mirrors::{MirrorChange, MirrorDefinition, MirrorId, MirrorLink, MirrorNote};
        let (id, source_id) = (MirrorId(4), ailurus_model::TopicId(5));
        let mut definition =
            MirrorDefinition { name: "m".into(), created_ms: 1, copies_acls: true, ..Default::default() };
        (definition.source.addresses, definition.source.credentials) = (vec!["a".into()], vec![7]);
        (definition.selection.included, definition.bytes_per_second) = (vec!["*".into()], 3);
        (definition.adopted, definition.released) = ([source_id].into(), ["r".into()].into());
        let defined = [0, 4, 1, b'm', 2, 1, 1, b'a', 0, 1, 7, 1, 1, b'*', 0, 1, 5, 1, 1, b'r', 0, 0, 1, 0, 3, 0, 0];
        let link = MirrorLink { mirror: id, source_id, epoch: 6, is_promoted: true };
        for (change, fields) in [
            (MirrorChange::Defined(id, Box::new(definition)), &defined[..]),
            (MirrorChange::Removed(id), &[1, 4]),
            (MirrorChange::Linked(ailurus_model::TopicId(9), link), &[2, 9, 4, 5, 6, 1]),
            (MirrorChange::Noted(id, vec![MirrorNote { is_problem: true, text: "n".into() }]), &[3, 4, 1, 1, 1, b'n']),
            (MirrorChange::AclCopied(id, 8, true), &[4, 4, 8, 1]),
            (MirrorChange::ProducerIdsFrom(3), &[5, 6]),
            (MirrorChange::Recopied(CONTROLLER), &[6, 1, 0]),
        ] {
            let snapshot = Snapshot { mirrors: vec![change.clone()], ..Snapshot::default() };
            for (change, head) in [
                (Change::Mirror(change), vec![9, 1, 17]),
                (Change::Snapshot(Box::new(snapshot)), [&[9, 1, 7][..], &[0; 18], &[1]].concat()),
            ] {
                let (delta, bytes) = (Delta { changes: vec![change] }, [&head, fields].concat());
                assert_eq!(delta.encode(), bytes);
                assert_eq!(Delta::decode(&bytes), Ok(delta));
            }
        }
    }

    #[test]
    fn a_deleted_topic_needs_version_10() {
        use crate::metadata::deleted::{DeletedTopic, DeletedTopicChange};
        let (id, configs) = (TopicId(9), [("a".into(), "b".into())].into());
        let topic =
            DeletedTopic { name: "t".into(), partitions: 2, factor: 3, configs, refoundings: 4, is_expired: true };
        let snapshot = Snapshot { deleted_topics: [(id, topic)].into(), ..Snapshot::default() };
        let entry = [1, 9, 1, b't', 2, 3, 1, 1, b'a', 1, b'b', 4, 1];
        for (change, bytes) in [
            (Change::DeletedTopic(DeletedTopicChange::Expired(id, 4)), vec![10, 1, 18, 0, 9, 4]),
            (Change::DeletedTopic(DeletedTopicChange::Forgotten(id)), vec![10, 1, 18, 1, 9]),
            (Change::Snapshot(Box::new(snapshot)), [&[10, 1, 7][..], &[0; 19], &entry].concat()),
        ] {
            let delta = Delta { changes: vec![change] };
            assert_eq!(delta.encode(), bytes);
            assert_eq!(Delta::decode(&bytes), Ok(delta));
        }
    }

    #[test]
    fn pinned_shards_need_version_11() {
        let shards =
            crate::metadata::moves::PinnedShards::from([(ailurus_model::NodeId(3), ailurus_model::ShardId(5))]);
        let snapshot = Snapshot { pinned_shards: [(CONTROLLER, shards.clone())].into(), ..Snapshot::default() };
        let entry = [1, 0, 1, 6, 5];
        for (change, bytes) in [
            (Change::ShardsPinned(CONTROLLER, shards), [&[11, 1, 19][..], &entry].concat()),
            (Change::Snapshot(Box::new(snapshot)), [&[11, 1, 7][..], &[0; 20], &[1], &entry].concat()),
        ] {
            let delta = Delta { changes: vec![change] };
            assert_eq!(delta.encode(), bytes);
            assert_eq!(Delta::decode(&bytes), Ok(delta));
        }
    }

    /// Version 1 stored these bytes.
    #[test]
    fn a_snapshot_of_version_1_is_converted() {
        let topic = [&[9, 1, b't', 1, 1, b'a', 1, b'b'][..], &[1, 16, 1, 2, 2]].concat();
        let bytes = [&[1, 1, 7, 3, 1, 2, 1][..], &topic, &CONFIGS, &[17, 0xd0, 0x0f]].concat();
        let broker =
            RegisteredBroker { broker: 1, directory: None, endpoints: vec![], rack: None, address: None, replica: 0 };
        assert_eq!(Delta::decode(&bytes), Ok(snapshot(vec![broker], None)));
    }

    #[test]
    fn a_snapshot_is_the_only_change_of_its_delta() {
        let both = vec![Change::BrokerRegistered(broker()), Change::Snapshot(Box::default())];
        assert_eq!(Delta::decode(&Delta { changes: both }.encode()), Err(DecodeError::Malformed));
    }

    #[test]
    fn the_error_names_an_unknown_version() {
        assert_eq!(Delta::decode(&[13, 0]), Err(DecodeError::Version(13)));
        assert_eq!(Delta::decode(&[]), Err(DecodeError::Malformed));
        assert_eq!(Delta::decode(&[1, 77]), Err(DecodeError::Malformed));
        assert_eq!(Delta::decode(&[2, 77]), Err(DecodeError::Malformed));
    }
}
