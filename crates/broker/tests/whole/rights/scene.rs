//! A broker with the resources that the requests name, and a client whose rights the test changes.

use std::time::Duration;

use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_coordinator::transaction::ProducerIdAndEpoch;
use ailurus_rt as rt;
use ailurus_security as security;
use ailurus_security::acl::{self, Acl, CLUSTER_NAME, Operation, ResourceType, WILDCARD};
use ailurus_wire::ApiKey::{self, *};
use ailurus_wire::{TopicId, init_producer_id};

use super::exchange::{Exchange, Names};
use super::requests;
use super::table::Right;
use crate::Broker;
use crate::user::User;

const SETTINGS: &[(&str, &str)] = &[
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("super.users", "User:ANONYMOUS"),
    ("delegation.token.secret.key", "key"),
    ("auto.create.topics.enable", "true"),
    ("group.initial.rebalance.delay.ms", "0"),
    ("group.streams.initial.rebalance.delay.ms", "0"),
    ("offsets.topic.num.partitions", "1"),
    ("transaction.state.log.num.partitions", "1"),
];

/// The name of the client whose rights are tested.
const TESTER: &str = "tester";
/// The names of the resources that exist: a topic, a group and a transactional id.
const EXISTING: [&str; 3] = ["orders", "billing", "copier"];
/// Names that do not exist.
const MISSING: [&str; 3] = ["no-topic", "no-group", "no-copy"];

/// A topic with a record, a group of the kind that the API needs, and an open transaction.
pub(super) struct Scene {
    broker: Broker,
    api: ApiKey,
    admin: User,
    user: User,
    existing: Names,
    /// The names in the tested request. Only a topic that is to be created does not exist.
    names: Names,
}

impl Scene {
    pub(super) async fn start(api: ApiKey, case: &str) -> Scene {
        let broker = Broker::start(SETTINGS).await;
        let [topic, group, transaction] = EXISTING;
        broker.create(topic, 2, &[]).await;
        broker.produce(topic, 0, &[(None, b"secret")]).await;
        let existing = Names {
            topic,
            topic_id: broker.target(topic, 0).topic,
            group,
            transaction,
            member: "member".into(),
            generation: -1,
            producer: ProducerIdAndEpoch { id: -1, epoch: -1 },
            broker: broker.cluster.local().node().0,
            log_dir: broker.cluster.local().data_dir().display().to_string(),
        };
        let (admin, user) = (User::with(broker, "ANONYMOUS", &[]).await, User::with(broker, TESTER, &[]).await);
        let mut scene = Scene { broker, api, admin, user, names: existing.clone(), existing };
        scene.create_group().await;
        scene.open_transaction().await;
        if api == DeleteAcls {
            scene.perform(CreateAcls, "", 3).await;
        }
        if api == DescribeDelegationToken {
            scene.perform(CreateDelegationToken, "", 3).await;
        }
        if api == UpdateFeatures {
            // Version 0 can only raise a level.
            scene.perform(UpdateFeatures, "downgrade", 1).await;
        }
        scene.names = scene.existing.clone();
        if case.starts_with("new topic") {
            (scene.names.topic, scene.names.topic_id) = (MISSING[0], TopicId(7));
        }
        scene
    }

    async fn create_group(&mut self) {
        self.perform(FindCoordinator, "group", 3).await;
        match self.api {
            JoinGroup | SyncGroup | Heartbeat | LeaveGroup | DescribeGroups => {
                self.existing.member = "".into();
                let join = requests::join(&self.existing);
                let joined = self.admin.call_until(3, &join, |joined| joined.error_code.is_none()).await;
                (self.existing.member, self.existing.generation) = (joined.member_id, joined.generation_id);
                // The tested request is the one that completes the rebalance.
                if self.api != SyncGroup {
                    self.perform(SyncGroup, "", 3).await;
                }
            }
            StreamsGroupDescribe => self.perform(StreamsGroupHeartbeat, "", 1).await,
            ConsumerGroupDescribe => self.perform(ConsumerGroupHeartbeat, "", 1).await,
            DescribeShareGroupOffsets | AlterShareGroupOffsets | DeleteShareGroupOffsets | ShareGroupHeartbeat => {
                self.perform(AlterShareGroupOffsets, "to the start", 0).await;
            }
            ShareGroupDescribe | ShareFetch | ShareAcknowledge => {
                self.perform(AlterShareGroupOffsets, "to the start", 0).await;
                self.perform(ShareGroupHeartbeat, "", 1).await;
            }
            _ => self.perform(OffsetCommit, "to the start", 8).await,
        }
    }

    async fn open_transaction(&mut self) {
        self.perform(FindCoordinator, "transaction", 3).await;
        let init = init_producer_id::InitProducerIdRequest {
            transactional_id: Some(self.existing.transaction.into()),
            transaction_timeout_ms: 600_000,
            ..Default::default()
        };
        let given = self.admin.call_until(4, &init, |given| given.error_code.is_none()).await;
        self.existing.producer = ProducerIdAndEpoch { id: given.producer_id, epoch: given.producer_epoch };
        self.perform(AddPartitionsToTxn, "first", 3).await;
        if self.api == TxnOffsetCommit {
            self.perform(AddOffsetsToTxn, "", 3).await;
        }
    }

    /// Sends a request as a super user until it succeeds.
    async fn perform(&self, api: ApiKey, case: &str, version: i16) {
        for attempt in 0.. {
            let exchange = self.as_admin(api, case, version).await;
            if exchange.errors().is_empty() {
                return;
            }
            assert!(attempt < 100, "{exchange:?}");
            rt::sleep(Duration::from_millis(50)).await;
        }
    }

    async fn as_admin(&self, api: ApiKey, case: &str, version: i16) -> Exchange {
        requests::valid(api, case, version, &self.existing).send(&self.admin, version).await
    }

    pub(super) fn user(&self) -> &User {
        &self.user
    }

    pub(super) fn names(&self) -> &Names {
        &self.names
    }

    /// Returns names of which those with these types exist if and only if the scene's do not. A
    /// right on the cluster protects all names.
    pub(super) fn names_with_other_existence(&self, types: &[ResourceType]) -> Names {
        let mut names = self.names.clone();
        if protects(types, ResourceType::Topic) {
            (names.topic, names.topic_id) = match names.topic == self.existing.topic {
                true => (MISSING[0], TopicId(7)),
                false => (self.existing.topic, self.existing.topic_id),
            };
        }
        if protects(types, ResourceType::Group) {
            names.group = MISSING[1];
        }
        if protects(types, ResourceType::TransactionalId) {
            names.transaction = MISSING[2];
        }
        names
    }

    /// Returns the texts that a client without rights on these types must not learn.
    pub(super) fn secrets(&self, types: &[ResourceType]) -> Vec<String> {
        let Names { topic, topic_id, group, transaction, .. } = &self.existing;
        let all = [
            (ResourceType::Topic, topic.to_string()),
            (ResourceType::Topic, topic_id.to_string()),
            (ResourceType::Topic, "secret".to_owned()),
            (ResourceType::Group, group.to_string()),
            (ResourceType::TransactionalId, transaction.to_string()),
        ];
        all.into_iter().filter(|(owner, _)| protects(types, *owner)).map(|(_, text)| text).collect()
    }

    /// Does what must precede each tested request: an acknowledgement needs a new share session.
    pub(super) async fn prepare(&self) {
        if self.api == ShareAcknowledge {
            self.deny_only(&[]).await;
            let opened = requests::valid(ShareFetch, "", 1, &self.existing).send(&self.user, 1).await;
            assert!(opened.errors().is_empty(), "{opened:?}");
        }
    }

    /// Returns a description of everything that a request could change.
    pub(super) async fn state(&self) -> String {
        // Changes in the background are complete after this time.
        rt::sleep(Duration::from_millis(200)).await;
        let mut state = format!("{:?}", self.broker.cluster.local().state().revision());
        for (api, case, version) in [
            (ListOffsets, "", 5),
            (ListOffsets, "earliest", 5),
            (DescribeProducers, "", 0),
            (ListGroups, "", 5),
            (DescribeGroups, "", 5),
            (ConsumerGroupDescribe, "", 1),
            (ShareGroupDescribe, "", 1),
            (StreamsGroupDescribe, "", 1),
            (OffsetFetch, "stable", 7),
            (DescribeShareGroupOffsets, "all topics", 1),
            (DescribeTransactions, "", 0),
        ] {
            state += &self.as_admin(api, case, version).await.response;
        }
        state
    }

    /// Gives the client all rights except `denied`.
    pub(super) async fn deny_only(&self, denied: &[Right]) {
        let all = ResourceType::EACH.map(|resource_type| acl((Operation::All, resource_type), WILDCARD, true));
        self.replace_acls(denied.iter().map(|right| acl(*right, WILDCARD, false)).chain(all)).await;
    }

    /// Gives the client only these rights, and only on the resources of the request.
    pub(super) async fn allow_only(&self, rights: &[Right]) {
        let name = |resource_type| match resource_type {
            ResourceType::Topic => self.names.topic,
            ResourceType::Group => self.names.group,
            ResourceType::User => "User:other",
            ResourceType::DelegationToken => WILDCARD,
            _ => self.names.transaction,
        };
        self.replace_acls(rights.iter().map(|right| acl(*right, name(right.1), true))).await;
    }

    async fn replace_acls(&self, new: impl Iterator<Item = Acl>) {
        let cluster = self.broker.cluster.local();
        let mut old = cluster.state().security().acls().all().clone();
        old.retain(|acl| acl.principal.ends_with(TESTER));
        let commands = old.into_iter().map(acl::AclAlteration::Delete).chain(new.map(acl::AclAlteration::Create));
        let reply =
            cluster.submit(Command::Security(commands.map(security::SecurityCommand::Acl).collect())).await.unwrap();
        assert!(matches!(&reply, Reply::Security(results) if results.iter().all(Result::is_ok)), "{reply:?}");
    }
}

/// Returns whether the lack of all rights on `types` must hide the resources of the type `owner`.
fn protects(types: &[ResourceType], owner: ResourceType) -> bool {
    types == [ResourceType::Cluster] || types.contains(&owner)
}

fn acl((operation, resource_type): Right, name: &str, allows: bool) -> Acl {
    let name = if resource_type == ResourceType::Cluster { CLUSTER_NAME } else { name }.to_owned();
    Acl {
        resource_type,
        name,
        is_prefix: false,
        principal: format!("User:{TESTER}"),
        host: "*".into(),
        operation,
        allows,
    }
}
