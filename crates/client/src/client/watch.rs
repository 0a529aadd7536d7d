//! Keeps a client with [`ClientConfig::watches_cluster`] from waiting for brokers that are gone.
//!
//! The client asks the first broker which brokers are missing, and asks again while an operation
//! takes long. It then fails at once where a retry cannot help: without a majority, and for a
//! partition whose brokers are unreachable. Before it does so, it tries the other brokers itself,
//! because a report may be out of date, or its sender may be the one that is cut off.
//!
//! [`ClientConfig::watches_cluster`]: super::ClientConfig::watches_cluster

use std::rc::Rc;
use std::time::Duration;

use ailurus_rt as rt;
use ailurus_security::acl::Operation;
use ailurus_wire::describe_cluster::DescribeClusterRequest;
use ailurus_wire::describe_health::DescribeHealthRequest;
use ailurus_wire::describe_topic_partitions::{DescribeTopicPartitionsRequest, TopicRequest};
use ailurus_wire::metadata::MetadataRequest;
use ailurus_wire::{ApiKey, ErrorCode};

use super::{Client, ConnectionChange, Target};
use crate::ClientError;
use crate::client::availability::Availability;
use crate::client::obstacle::Obstacle;
use crate::connection::BrokerConnection;
use crate::metadata::{BrokerMetadata, Metadata, PartitionMetadata};

/// The interval of reports while an operation is under way.
const INTERVAL: Duration = Duration::from_millis(500);
/// A report that is older than this is no reason to give up.
const REPORT_AGE_MAX: Duration = Duration::from_secs(2);
/// Time within which a broker that is said to be unreachable must prove the opposite.
const PROBE_TIME: Duration = Duration::from_secs(1);
/// On a slow network, it gets this many round trips instead: enough for TLS, SASL and a report.
const PROBE_ROUND_TRIPS: u32 = 12;

/// Returns how long a request of `api` may take without a majority. `None` if it needs none.
fn time_without_majority(api: ApiKey) -> Option<Duration> {
    use ApiKey::{AlterBalance, AlterClientQuotas, AlterPartitionReassignments, AlterRoles};
    use ApiKey::{AlterUserScramCredentials, CreateAcls, CreatePartitions, CreateTopics, DeleteAcls, DeleteTopics};
    use ApiKey::{IncrementalAlterConfigs, ListGroups, ListTransactions, RecoverPartition};
    match api {
        // These are refused even if they only validate, because the change would be.
        CreateTopics | DeleteTopics | CreatePartitions | IncrementalAlterConfigs => Some(Duration::ZERO),
        CreateAcls | DeleteAcls | AlterRoles | AlterUserScramCredentials | AlterClientQuotas => Some(Duration::ZERO),
        AlterPartitionReassignments | AlterBalance | RecoverPartition | ApiKey::UpdateFeatures => Some(Duration::ZERO),
        ApiKey::CreateDelegationToken | ApiKey::RenewDelegationToken | ApiKey::ExpireDelegationToken => {
            Some(Duration::ZERO)
        }
        ApiKey::RestoreStore => Some(Duration::ZERO),
        // A broker that coordinates nothing would answer with an empty list.
        ListGroups | ListTransactions => Some(Duration::ZERO),
        // The broker answers at once, unless it needs the controller for this.
        ApiKey::InitProducerId | ApiKey::FindCoordinator => Some(PROBE_TIME),
        _ => None,
    }
}

impl Client {
    /// Returns the evidence, if the latest report says that the cluster has no majority. A stream
    /// of records that waits for the majority gets [`ConnectionChange::NoMajority`] instead.
    pub fn lost_majority(&self) -> Option<String> {
        self.0.watch.hopeless()
    }

    /// Fails if the cluster has no majority, and so cannot be changed.
    pub async fn require_majority(&self) -> Result<(), ClientError> {
        self.retry("connecting", async || self.connect_and_refresh().await).await?;
        self.0.watch.hopeless().map_or(Ok(()), |why| Err(ClientError::NoMajority(why)))
    }

    /// Keeps the client from turning to other brokers if the first one has no majority.
    pub fn keep_to_first_broker(&self) {
        self.0.watch.stays.set(true);
    }

    /// Returns whether [`Client::keep_to_first_broker`] was called.
    pub fn keeps_to_first_broker(&self) -> bool {
        self.0.watch.stays.get()
    }

    /// Returns the brokers that serve clients. [`Client::take_left_out`] returns the others.
    pub async fn present_brokers(&self) -> Result<Vec<BrokerMetadata>, ClientError> {
        let (brokers, seen) = (self.metadata(Some(&[]), false).await?.brokers, self.0.watch.availability());
        let absent = seen.nodes.iter().filter(|node| brokers.iter().all(|broker| broker.id != node.id));
        self.0.watch.left_out.borrow_mut().extend(absent.map(|node| node.id));
        Ok(brokers)
    }

    /// Calls `ask` for each present broker, and leaves out those that become unreachable meanwhile.
    pub async fn ask_each_broker<T>(
        &self,
        ask: impl AsyncFn(i32) -> Result<T, ClientError>,
    ) -> Result<Vec<(i32, T)>, ClientError> {
        let mut answers = Vec::new();
        for BrokerMetadata { id, .. } in self.present_brokers().await? {
            match ask(id).await {
                Err(error) if error.code() == Some(ErrorCode::BrokerNotAvailable) && self.0.config.watches_cluster => {
                    self.0.watch.left_out.borrow_mut().insert(id);
                }
                answer => answers.push((id, answer?)),
            }
        }
        Ok(answers)
    }

    /// Returns the brokers that were left out since the last call, each with the reason.
    pub fn take_left_out(&self) -> Vec<(i32, &'static str)> {
        self.0.watch.left_out.take().into_iter().map(|id| (id, self.absence(id).unwrap_or("it has left"))).collect()
    }

    /// Returns why a node serves no clients, if it belongs to the cluster.
    pub(super) fn absence(&self, node: i32) -> Option<&'static str> {
        let seen = self.0.watch.availability();
        let is_starting = seen.missing.contains(&node) && !seen.unreachable.contains(&node);
        seen.nodes.iter().any(|it| it.id == node).then_some(if is_starting {
            "it is starting"
        } else {
            "it is unreachable"
        })
    }

    /// Returns whether a new partition with this many replicas could not elect a leader now.
    pub(crate) fn is_too_small_for(&self, replicas: usize) -> bool {
        let seen = self.0.watch.availability();
        seen.needs_majorities && seen.nodes.len() - seen.unreachable.len() < seen.replicas_needed(replicas)
    }

    /// Makes sure that there is a report, and that one without a majority is recent.
    pub(super) async fn connect_and_refresh(&self) -> Result<(), ClientError> {
        if self.0.watch.latest.borrow().is_none() {
            let connection = self.any().await?;
            // A listener with SASL closes the connection in place of a report.
            if connection.is_closed() && self.0.watch.latest.borrow().is_none() {
                let cause = self.explained(&connection, Err(connection.lost())).await;
                return cause.err().filter(ClientError::is_of_security).map_or(Ok(()), Err);
            }
        }
        if self.0.watch.hopeless().is_some() {
            self.look_again(REPORT_AGE_MAX).await;
        }
        Ok(())
    }

    /// Returns the obstacle that ends a request of `api` when there is no majority.
    pub(super) fn majority_for(&self, api: ApiKey) -> Obstacle<'_> {
        let time = time_without_majority(api).filter(|_| self.0.config.watches_cluster)?;
        Some(Box::pin(async move {
            if !time.is_zero() {
                rt::sleep(time).await;
            }
            ClientError::NoMajority(self.0.watch.changed.until(|| self.0.watch.hopeless()).await)
        }))
    }

    /// Returns the obstacle that ends a connection attempt when `node` becomes unreachable.
    pub(super) fn reachability_of(&self, node: i32) -> Obstacle<'_> {
        let watch = self.0.config.watches_cluster.then_some(&self.0.watch)?;
        Some(Box::pin(async move {
            watch.changed.until(|| watch.abandoned.borrow().contains(&node).then_some(())).await;
            ClientError::Lost { peer: format!("broker {node}"), why: "it is unreachable".to_owned() }
        }))
    }

    /// Returns a future that never completes, and requests reports while it is polled.
    pub(super) fn watching(&self) -> Obstacle<'_> {
        // A fetch without records takes a while by design.
        let first = if self.0.watch.is_streaming.get() { REPORT_AGE_MAX } else { INTERVAL };
        self.0.config.watches_cluster.then_some(())?;
        Some(Box::pin(async move {
            rt::sleep(first).await;
            loop {
                self.look_again(INTERVAL).await;
                rt::sleep(INTERVAL).await;
            }
        }))
    }

    /// Replaces the latest report if it is older than `age_max`. If no broker answers, the report
    /// stays, and the operations find out for themselves.
    async fn look_again(&self, age_max: Duration) {
        let watch = &self.0.watch;
        let _turn = watch.turn.acquire(1).await;
        if watch.latest.borrow().as_ref().is_none_or(|(at, _)| at.elapsed() < age_max) {
            return;
        }
        let connection = match watch.connection.take().filter(|open| !open.is_closed()) {
            Some(open) => Ok(open),
            None => Box::pin(self.dial_any()).await,
        };
        if let Ok(connection) = connection {
            watch.connection.replace(Some(Box::pin(self.assess(connection)).await));
        }
    }

    /// Requests a report through `connection`. Returns this connection, or one to a broker that has
    /// the majority which the first one lacks.
    pub(super) async fn assess(&self, connection: Rc<BrokerConnection>) -> Rc<BrokerConnection> {
        let Ok(Some(report)) = rt::timeout(REPORT_AGE_MAX, self.report_of(&connection)).await else {
            return connection;
        };
        let better = match report.no_majority.is_some() && !self.0.watch.stays.get() {
            true => self.find_majority(&report).await,
            false => None,
        };
        let (connection, report) = better.unwrap_or((connection, report));
        let news = report.no_majority.clone().filter(|_| self.0.watch.availability().no_majority.is_none());
        for node in self.0.watch.note(report, rt::now()) {
            self.hang_up(node, "the broker is unreachable");
            self.0.cache.borrow_mut().brokers.remove(&node);
            self.forget_routes();
        }
        if let Some(why) = news.filter(|_| self.0.watch.hopeless().is_none()) {
            self.notify(&ConnectionChange::NoMajority(why));
        }
        connection
    }

    /// Returns `None` if the broker does not support the requests, or wants a login first.
    async fn report_of(&self, connection: &BrokerConnection) -> Option<Availability> {
        let version = connection.version(ApiKey::DescribeCluster, &(0..=2)).ok()?;
        let request = DescribeClusterRequest {
            include_cluster_authorized_operations: true,
            include_fenced_brokers: version >= 2,
            ..Default::default()
        };
        let asked_at = rt::now();
        let cluster = connection.call(version, &request).await.ok().filter(|it| it.error_code.is_none())?;
        self.0.watch.round_trip.set(asked_at.elapsed());
        self.0.was_served.set(true);
        // A request without the right would be logged as a denial.
        let may_describe = cluster.cluster_authorized_operations & (1 << Operation::Describe.code()) != 0;
        let mut health = None;
        if may_describe && cluster.brokers.iter().any(|it| it.is_fenced) && !self.0.watch.lacks_health.get() {
            let response = connection.call(0, &DescribeHealthRequest::default()).await;
            self.0.watch.lacks_health.set(response.is_err());
            health = response.ok().filter(|health| health.error_code.is_none());
        }
        Some(Availability::new(connection.peer(), &cluster, health.as_ref()))
    }

    async fn find_majority(&self, report: &Availability) -> Option<(Rc<BrokerConnection>, Availability)> {
        let ask = |node: &BrokerMetadata| {
            let (client, node) = (self.clone(), node.clone());
            let ask = async move {
                let connection = client.dial(&node.host, u16::try_from(node.port).ok()?).await.ok()?;
                let report = client.report_of(&connection).await.filter(|report| report.no_majority.is_none())?;
                Some((connection, report))
            };
            rt::spawn(rt::TaskClass::Kafka, rt::timeout(self.probe_time(), ask))
        };
        let others: Vec<_> = report.nodes.iter().filter(|node| report.missing.contains(&node.id)).map(ask).collect();
        for other in others {
            if let Ok(found @ Some(_)) = other.await {
                return found;
            }
        }
        None
    }

    fn probe_time(&self) -> Duration {
        let limit = self.0.config.connect_timeout.min(self.0.config.timeout / 3);
        PROBE_TIME.max(PROBE_ROUND_TRIPS * self.0.watch.round_trip.get()).min(limit)
    }

    /// Fails if a partition without a leader cannot get one, because its brokers are unreachable.
    pub(super) async fn check_electable(&self, what: &str, partition: &PartitionMetadata) -> Result<(), ClientError> {
        let (seen, all) = (self.0.watch.availability(), partition.replicas.len());
        let is_enough = |gone: &[i32]| gone.is_empty() || all - gone.len() >= seen.replicas_needed(all);
        let mut gone: Vec<i32> =
            partition.replicas.iter().copied().filter(|it| self.0.watch.has_given_up(*it)).collect();
        if is_enough(&gone) || seen.no_majority.is_some() {
            return Ok(());
        }
        let dial = |node: &BrokerMetadata| {
            let (client, BrokerMetadata { id, host, port, .. }) = (self.clone(), node.clone());
            let dial = async move { client.dial(&host, u16::try_from(port).ok()?).await.ok().map(|_| id) };
            rt::spawn(rt::TaskClass::Kafka, rt::timeout(self.probe_time(), dial))
        };
        for probe in seen.nodes.iter().filter(|node| gone.contains(&node.id)).map(dial).collect::<Vec<_>>() {
            let answers = probe.await.ok().flatten();
            gone.retain(|node| Some(*node) != answers);
        }
        if is_enough(&gone) { Ok(()) } else { Err(ClientError::NoLeader { what: what.to_owned(), unreachable: gone }) }
    }

    /// Like [`Client::check_electable`], for the partition of `topic` that coordinates `id`.
    pub(super) async fn check_coordinator(&self, what: &str, topic: &str, id: &str) -> Result<(), ClientError> {
        let seen = self.0.watch.availability();
        if seen.unreachable.is_empty() || seen.no_majority.is_some() || !seen.needs_majorities {
            return Ok(());
        }
        let metadata = self.ask_metadata(Some(&[topic.to_owned()]), false).await?;
        let partitions = metadata.topic(topic).map_or(&[][..], |topic| &topic.partitions);
        // Kafka takes the absolute value of Java's hash code.
        let hash = id.encode_utf16().fold(0i32, |hash, unit| hash.wrapping_mul(31).wrapping_add(i32::from(unit)));
        match partitions.get(hash.checked_abs().unwrap_or(0) as usize % partitions.len().max(1)) {
            Some(partition) if partition.leader < 0 => self.check_electable(what, partition).await,
            _ => Ok(()),
        }
    }

    /// Returns the metadata that a broker without a majority has. It closes the connection if
    /// Metadata asks about topics, so that other clients turn to other brokers.
    pub(super) async fn own_metadata(&self, topics: Option<&[String]>) -> Result<Metadata, ClientError> {
        let brokers = MetadataRequest { topics: Some(Vec::new()), ..Default::default() };
        let mut metadata = Metadata::from(self.call(Target::Any, &brokers).await?);
        // For the sake of other clients, it also lists the missing brokers, one as the controller.
        let seen = self.0.watch.availability();
        metadata.brokers.retain(|broker| !seen.missing.contains(&broker.id));
        metadata.controller = -1;
        let named = topics.into_iter().flatten().map(|name| TopicRequest { name: name.into() }).collect();
        let mut request = DescribeTopicPartitionsRequest { topics: named, ..Default::default() };
        let mut is_complete = topics.is_some_and(<[String]>::is_empty);
        while !is_complete {
            let page = self.call(Target::Any, &request).await?;
            metadata.add_page(&page.topics);
            is_complete = page.next_cursor.is_none();
            request.cursor = page.next_cursor;
        }
        Ok(metadata)
    }
}
