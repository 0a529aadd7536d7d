//! Passes the known damage of a partition on to its next leader.
//!
//! The leader keeps a *mark* in the store for each damaged place. Its name has the partition and
//! the last damaged offset. A new leader checks the marked offsets at once, so that health does not
//! wait for the scrubber. A mark is only a reason to look, and losing one costs no record.

use std::collections::{BTreeMap, BTreeSet};
use std::rc::Rc;
use std::time::Duration;

use ailurus_cluster::ClusterShard;
use ailurus_model::{FormatLevel, Offset, PartitionId, Term, TopicId, TopicIdPartition};
use ailurus_partition::{CheckDepth, Partition};
use ailurus_rt as rt;
use bytes::Bytes;

use crate::ownership::{self, OwnershipError};
use crate::shard::Tiering;

/// The folder of the marks.
const MARKS_FOLDER: &str = "damaged";
/// The content of each mark. No broker reads it.
const CONTENT: &[u8] = b"AILMARK";
/// Marks of one partition. The scrubber finds further damage again.
const MARKS_MAX: usize = 16;
/// The time between two looks at the partitions.
const INTERVAL: Duration = Duration::from_secs(2);
/// The pause after a failure.
const FAILURE_PAUSE: Duration = Duration::from_secs(10);

/// The marked offsets of the partitions that a shard leads, each with the term of its leadership.
type MarkedOffsets = BTreeMap<TopicIdPartition, (Term, BTreeSet<Offset>)>;

/// Keeps the marks of this shard's partitions up to date, until it is dropped.
pub(super) async fn run(cluster: Rc<ClusterShard>, tiering: Rc<Tiering>) {
    let mut marked = MarkedOffsets::new();
    loop {
        rt::sleep_coarse(INTERVAL).await;
        let has_level = cluster.state().format_level() >= FormatLevel::THIRD;
        let Some(owner) = ownership::admitted_owner(&cluster, &tiering).filter(|_| has_level) else { continue };
        if let Err(error) = (MarkKeeper { cluster: &cluster, tiering: &tiering, owner }).update(&mut marked).await {
            tiering.note_failure("the marking of damaged objects", &error);
            rt::sleep(FAILURE_PAUSE).await;
        }
    }
}

/// The access of one owner to the marks.
struct MarkKeeper<'a> {
    cluster: &'a ClusterShard,
    tiering: &'a Tiering,
    owner: u128,
}

impl MarkKeeper<'_> {
    async fn update(&self, marked: &mut MarkedOffsets) -> Result<(), OwnershipError> {
        let is_kept = |it: &Rc<Partition>| it.is_leader() && it.remote().offsets().is_some();
        let led = self.cluster.partitions().into_iter().filter(is_kept);
        let led: BTreeMap<_, _> = led.map(|it| (it.id(), (it.leader_epoch(), it))).collect();
        let is_current = |id: &TopicIdPartition, term: &Term| led.get(id).is_some_and(|(led_in, _)| led_in == term);
        let has_left = marked.iter().any(|(id, (term, offsets))| !offsets.is_empty() && !is_current(id, term));
        marked.retain(|id, (term, _)| is_current(id, term));
        let mut stored = if has_left || marked.len() < led.len() { self.read().await? } else { BTreeMap::new() };
        for (id, (term, partition)) in &led {
            if !marked.contains_key(id) {
                let offsets = stored.remove(id).filter(|_| !rt::planted!("forget damage with the leadership"));
                let offsets = offsets.unwrap_or_default();
                check(partition, &offsets).await?;
                marked.insert(*id, (*term, offsets));
            }
            // A replica that has lost its leadership has forgotten the damage.
            if let Some((_, offsets)) = marked.get_mut(id)
                && is_kept(partition)
                && partition.leader_epoch() == *term
            {
                self.write(partition, offsets).await?;
            }
            rt::yield_if_needed().await;
        }
        Ok(())
    }

    /// Returns the marks in the store. Deletes those of topics that are deleted, or not tiered.
    async fn read(&self) -> Result<BTreeMap<TopicIdPartition, BTreeSet<Offset>>, OwnershipError> {
        let (mut stored, mut spent) = (BTreeMap::<_, BTreeSet<_>>::new(), Vec::new());
        for name in self.tiering.store().list_all(MARKS_FOLDER).await? {
            let (Some((id, offset)), state) = (parse_name(&name), self.cluster.state()) else { continue };
            let is_spent = match state.topic_by_id(id.topic) {
                Some(topic) => !self.cluster.topic_config(topic).remote_storage_enable,
                None => state.deleted_topics().contains_key(&id.topic),
            };
            if is_spent { spent.push(name) } else { _ = stored.entry(id).or_default().insert(offset) }
        }
        self.delete(spent).await.map(|()| stored)
    }

    /// Changes the marks of a partition from the `marked` offsets to those of its known damage.
    async fn write(&self, partition: &Partition, marked: &mut BTreeSet<Offset>) -> Result<(), OwnershipError> {
        let known = partition.remote().damage().into_iter().map(|(damage, _)| damage.offsets.end.plus(-1));
        let wanted: BTreeSet<Offset> = known.take(MARKS_MAX).collect();
        for offset in &wanted - marked {
            ownership::check_as(self.cluster, self.tiering, self.owner).await?;
            self.tiering.store().put(name_of(partition.id(), offset), vec![Bytes::from_static(CONTENT)]).await?;
            self.tiering.note_write(CONTENT.len() as u64);
            marked.insert(offset);
        }
        self.delete(marked.difference(&wanted).map(|offset| name_of(partition.id(), *offset)).collect()).await?;
        *marked = wanted;
        Ok(())
    }

    async fn delete(&self, names: Vec<String>) -> Result<(), OwnershipError> {
        if names.is_empty() { Ok(()) } else { ownership::delete(self.cluster, self.tiering, self.owner, names).await }
    }
}

/// Checks each segment that has one of the `offsets`.
async fn check(partition: &Partition, offsets: &BTreeSet<Offset>) -> Result<(), OwnershipError> {
    let mut checked_below = partition.log_start();
    for offset in offsets {
        // A check that the list has overtaken names its own offset as the next one.
        while *offset >= checked_below {
            let Some(check) = partition.remote().check(*offset, CheckDepth::Content).await? else { return Ok(()) };
            checked_below = check.next.max(partition.log_start());
        }
    }
    Ok(())
}

fn name_of(id: TopicIdPartition, offset: Offset) -> String {
    format!("{MARKS_FOLDER}/{:032x}-{}-{}", id.topic.0, id.partition.0, offset.0)
}

fn parse_name(name: &str) -> Option<(TopicIdPartition, Offset)> {
    let (topic, rest) = name.strip_prefix(MARKS_FOLDER)?.strip_prefix('/')?.split_once('-')?;
    let (partition, offset) = rest.split_once('-')?;
    let (topic, partition) = (TopicId(u128::from_str_radix(topic, 16).ok()?), PartitionId(partition.parse().ok()?));
    let (id, offset) = (TopicIdPartition { topic, partition }, Offset(offset.parse().ok()?));
    (name_of(id, offset) == name).then_some((id, offset))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_name_of_a_mark_has_one_spelling() {
        const NAME: &str = "damaged/000000000000000000000000000000ab-3-250";
        let mark = (TopicIdPartition { topic: TopicId(0xab), partition: PartitionId(3) }, Offset(250));
        assert_eq!((name_of(mark.0, mark.1).as_str(), parse_name(NAME)), (NAME, Some(mark)));
        for other in ["damaged/ab-3-250", &NAME.replace("-3", "-03"), &NAME.to_uppercase(), &format!("{NAME}.bak")] {
            assert_eq!(parse_name(other), None, "{other}");
        }
    }
}
