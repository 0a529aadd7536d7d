//! Finds the leaders of the partitions in the source, and runs one fetcher for each of them.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use ailurus_client::{BrokerMetadata, Metadata};
use ailurus_cluster::metadata::mirrors::SourceAccess;
use ailurus_model::TopicId;
use ailurus_rt::{self as rt, TaskClass};
use ailurus_wire::ErrorCode;

use super::fetcher::BrokerFetcher;
use super::partition::{PartitionCopy, SILENCE};
use super::shared::ShardCopies;
use crate::messages::{CopyFault, FaultKind};
use crate::source::{self, SourceCluster};

/// The longest time between two requests for metadata.
const INTERVAL_MAX: Duration = Duration::from_secs(3);
/// The shortest one. It doubles while the metadata stays in doubt.
const INTERVAL_MIN: Duration = Duration::from_millis(50);

/// Copies the partitions until the future is dropped. With `is_paused`, only learns their lag.
pub(super) async fn run(shared: Rc<ShardCopies>, access: SourceAccess, is_paused: bool) {
    let mut fetchers = BTreeMap::<i32, (BrokerMetadata, rt::Task<()>)>::new();
    let (mut source, mut pause, mut watch) = (None, INTERVAL_MIN, None);
    shared.all().iter().for_each(|copy| copy.set_leader(None));
    loop {
        shared.is_stale.set(false);
        let copies = shared.all();
        match locate(&shared, &access, &mut source, &copies).await {
            Ok((source, _)) if is_paused => observe(&source, &copies).await,
            Ok((source, metadata)) => {
                watch.get_or_insert_with(|| rt::spawn(TaskClass::Admin, watch_unheard(shared.clone(), source.clone())));
                let nodes: BTreeSet<i32> = copies.iter().filter_map(|copy| Some(copy.leader.get()?.0)).collect();
                fetchers.retain(|node, (broker, _)| nodes.contains(node) && metadata.broker(*node) == Some(broker));
                for broker in nodes.into_iter().filter_map(|node| metadata.broker(node)) {
                    let run = || BrokerFetcher::new(shared.clone(), source.clone(), broker).run();
                    fetchers.entry(broker.id).or_insert_with(|| (broker.clone(), rt::spawn(TaskClass::Kafka, run())));
                }
            }
            // The fetchers that have a leader find out by themselves whether it answers.
            Err(fault) => {
                let unobserved = copies.iter().filter(|copy| is_paused || copy.leader.get().is_none());
                unobserved.for_each(|copy| copy.fail(fault.clone()));
                shared.is_stale.set(true);
            }
        }
        rt::sleep(pause).await;
        let in_doubt = shared.changed.until(|| shared.is_stale.get().then_some(()));
        pause = match rt::timeout(INTERVAL_MAX - pause, in_doubt).await {
            Ok(()) => (2 * pause).min(INTERVAL_MAX / 3),
            Err(_) => INTERVAL_MIN,
        };
    }
}

/// Gives each of `copies` its leader, or its fault.
async fn locate(
    shared: &ShardCopies,
    access: &SourceAccess,
    source: &mut Option<SourceCluster>,
    copies: &[Rc<PartitionCopy>],
) -> Result<(SourceCluster, Metadata), CopyFault> {
    let source = match source {
        Some(source) => source,
        None => source.insert(SourceCluster::new(access, &shared.cluster.settings(), &shared.supplies).await?),
    };
    let mut names: Vec<String> = copies.iter().map(|copy| copy.topic.to_string()).collect();
    names.dedup();
    let metadata = source.metadata(Some(&names)).await?;
    let mut has_changed = false;
    for copy in copies {
        let leader = leader_of(copy, &metadata).inspect_err(|fault| {
            shared.is_stale.update(|is_stale| is_stale || fault.kind.may_pass());
            copy.fail(fault.clone());
        });
        has_changed |= copy.leader.get() != leader.as_ref().ok().copied();
        copy.set_leader(leader.ok());
    }
    if has_changed {
        shared.note_change();
    }
    Ok((source.clone(), metadata))
}

/// Returns the node that leads a partition in the source, and its epoch.
fn leader_of(copy: &PartitionCopy, metadata: &Metadata) -> Result<(i32, i32), CopyFault> {
    let place = metadata.topics.binary_search_by(|topic| topic.name.as_str().cmp(&copy.topic));
    let topic = place.map(|place| &metadata.topics[place]).ok();
    let topic = topic.filter(|topic| topic.error != ErrorCode::UnknownTopicOrPartition);
    let topic = topic.ok_or_else(|| FaultKind::Deleted.because("the source has deleted the topic"))?;
    if topic.error.is_error() {
        return Err(source::fault_of_code(topic.error));
    }
    let (expected, found) = (copy.link.source_id, topic.id);
    if expected != found && ![expected, found].contains(&TopicId::NONE) {
        return Err(FaultKind::Deleted.because("the source has deleted the topic, and has created it again"));
    }
    let partition = topic.partitions.get(copy.index() as usize).filter(|it| it.partition == copy.index());
    let partition = partition.ok_or_else(|| FaultKind::Deleted.because("the source has no such partition"))?;
    let leader = metadata.broker(partition.leader).map(|broker| (broker.id, partition.leader_epoch));
    leader.ok_or_else(|| FaultKind::Unreachable.because("the partition has no leader in the source"))
}

/// Learns the offsets that the source has of paused partitions.
async fn observe(source: &SourceCluster, copies: &[Rc<PartitionCopy>]) {
    let led: Vec<_> = copies.iter().filter(|copy| copy.leader.get().is_some()).collect();
    let names: Vec<_> = led.iter().map(|copy| (copy.topic.to_string(), copy.index())).collect();
    let ranges = source.ranges(&names).await;
    for (copy, name) in led.into_iter().zip(names) {
        match ranges.as_ref().map(|ranges| ranges.get(&name)) {
            Ok(range) => range.into_iter().for_each(|range| copy.on_observed(*range)),
            Err(fault) => copy.fail(fault.clone()),
        }
    }
}

/// Learns the ends of the partitions whose fetches wait for a quota of the source or for the limit
/// of the mirror, or that are not fetched because they differ.
async fn watch_unheard(shared: Rc<ShardCopies>, source: SourceCluster) {
    loop {
        rt::sleep(SILENCE).await;
        let (mut copies, asked_at) = (shared.all(), rt::now());
        copies.retain(|copy| copy.is_unheard());
        let names: Vec<_> = copies.iter().map(|copy| (copy.topic.to_string(), copy.index())).collect();
        if names.is_empty() {
            continue;
        }
        // The fetchers report a source that does not answer, and the lag grows meanwhile.
        let Ok(ranges) = source.ranges(&names).await else { continue };
        for (copy, range) in copies.iter().zip(&names).filter_map(|(copy, name)| Some((copy, ranges.get(name)?))) {
            copy.on_glimpsed(*range, asked_at);
        }
    }
}
