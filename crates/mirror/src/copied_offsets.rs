//! The highest offsets that mirrors have copied for the groups that a shard coordinates.
//!
//! The source does not say when an offset was committed. An offset that has not risen may be older
//! than a commit of a client here, for example a reset, and must not replace it. A new coordinator
//! knows no offsets, so it keeps all such commits until the group advances on the source.

use std::collections::BTreeMap;
use std::time::Duration;

use ailurus_cluster::metadata::mirrors::MirrorId;
use ailurus_model::Term;
use ailurus_rt::Instant;

use crate::messages::GroupOffsets;

/// Time after which a group that is no longer copied is forgotten.
const KEEP_TIME: Duration = Duration::from_secs(24 * 3600);

/// The offsets by mirror and group.
#[derive(Default)]
pub(crate) struct CopiedOffsets {
    groups: BTreeMap<(MirrorId, String), CopiedGroup>,
    swept_at: Option<Instant>,
}

struct CopiedGroup {
    /// The term of the coordinator. Other brokers may have copied offsets in later ones.
    term: Term,
    copied_at: Instant,
    /// By topic and partition.
    highest: BTreeMap<String, BTreeMap<i32, i64>>,
}

impl CopiedOffsets {
    /// Returns for each offset whether it is known to be higher than all that were copied before.
    pub(crate) fn rises(&self, term: Term, copied: &GroupOffsets) -> Vec<bool> {
        let group = self.groups.get(&(copied.mirror, copied.group.clone())).filter(|group| group.term == term);
        let highest = |topic: &String, index: &i32| group?.highest.get(topic)?.get(index);
        copied
            .offsets
            .iter()
            .map(|(topic, index, offset, _)| highest(topic, index).is_some_and(|it| it < offset))
            .collect()
    }

    /// Records that the coordinator has decided about these offsets.
    pub(crate) fn note(&mut self, term: Term, copied: GroupOffsets, now: Instant) {
        if self.swept_at.is_none_or(|at| now - at >= KEEP_TIME) {
            self.groups.retain(|_, group| now - group.copied_at < KEEP_TIME);
            self.swept_at = Some(now);
        }
        let key = (copied.mirror, copied.group);
        let known = self.groups.remove(&key).filter(|group| group.term == term);
        let mut highest = known.map(|group| group.highest).unwrap_or_default();
        for (topic, index, offset, _) in copied.offsets {
            let known = highest.entry(topic).or_default().entry(index).or_insert(offset);
            *known = offset.max(*known);
        }
        self.groups.insert(key, CopiedGroup { term, copied_at: now, highest });
    }
}
