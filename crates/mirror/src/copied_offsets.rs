//! The offsets that the groups of this shard's coordinators had on the sources of mirrors. This is
//! a pure computation.
//!
//! The source does not say when an offset was committed. It may be older than a commit of a client
//! here, for example a reset, and must not replace it then. An offset is known to be later only if
//! it has risen after the source was read again. A new coordinator knows no offsets, so it keeps
//! all such commits until the group advances on the source.

use std::collections::BTreeMap;

use ailurus_cluster::metadata::mirrors::MirrorId;
use ailurus_coordinator::FetchedPartition;
use ailurus_model::Term;

use crate::messages::{LateCommit, SourceCommits};

/// Time after which a group that is no longer copied is forgotten, in milliseconds.
const KEEP_MS: i64 = 24 * 3600 * 1000;
/// Time for which the members of a group count without news of the source, in milliseconds. It is
/// longer than the pause between two comparisons.
const ACTIVE_MS: i64 = 60_000;

/// The offsets by mirror and group.
#[derive(Default)]
pub(crate) struct CopiedOffsets {
    groups: BTreeMap<(MirrorId, String), CopiedGroup>,
    swept_ms: i64,
}

struct CopiedGroup {
    /// The term of the coordinator. Other brokers may have copied offsets in later ones.
    term: Term,
    noted_ms: i64,
    /// Whether the group had members on the source then.
    is_active: bool,
    /// By topic and partition.
    offsets: BTreeMap<(String, i32), OffsetHistory>,
}

/// One offset of the source. Times are in milliseconds since 1970.
struct OffsetHistory {
    latest: i64,
    highest: i64,
    /// When `latest` arrived here. The source was read at some time before.
    noted_ms: i64,
    /// When its predecessor arrived. The source was read for `latest` at some time after this.
    read_after_ms: Option<i64>,
    /// The source has received `highest` after this time.
    received_after_ms: Option<i64>,
}

impl CopiedOffsets {
    /// Takes the next offsets of a group. Returns the times after which the source is known to have
    /// received them.
    pub(crate) fn note(&mut self, term: Term, read: &SourceCommits, now_ms: i64) -> BTreeMap<(String, i32), i64> {
        if now_ms - self.swept_ms >= KEEP_MS {
            self.groups.retain(|_, group| now_ms - group.noted_ms < KEEP_MS);
            self.swept_ms = now_ms;
        }
        let key = (read.limited.mirror, read.limited.group.clone());
        let known = self.groups.remove(&key).filter(|group| group.term == term);
        let (mut offsets, mut times) = (known.map(|group| group.offsets).unwrap_or_default(), BTreeMap::new());
        for (partition, _, latest) in read.iter() {
            let before = offsets.remove(&partition);
            let history = OffsetHistory {
                latest,
                highest: before.as_ref().map_or(latest, |it| it.highest.max(latest)),
                noted_ms: now_ms,
                read_after_ms: before.as_ref().map(|it| it.noted_ms),
                received_after_ms: before
                    .and_then(|it| if latest > it.highest { it.read_after_ms } else { it.received_after_ms }),
            };
            times.extend(history.received_after_ms.map(|time| (partition.clone(), time)));
            offsets.insert(partition, history);
        }
        self.groups.insert(key, CopiedGroup { term, noted_ms: now_ms, is_active: read.is_active, offsets });
        times
    }

    /// Returns whether a group has recently had members on the source.
    pub(crate) fn is_active(&self, mirror: MirrorId, group: &str, now_ms: i64) -> bool {
        self.groups.get(&(mirror, group.to_owned())).is_some_and(|it| it.is_active && now_ms - it.noted_ms < ACTIVE_MS)
    }

    /// Compares the offsets of a group in promoted topics with those that it has here, `own`.
    pub(crate) fn compare(
        &self,
        term: Term,
        read: &SourceCommits,
        own: impl Iterator<Item = FetchedPartition>,
    ) -> LateCommit {
        let key = (read.limited.mirror, read.limited.group.clone());
        let group = self.groups.get(&key).filter(|group| group.term == term);
        let compare = |((partition, limited, latest), own): (_, FetchedPartition)| {
            let known = group.map(|group| group.offsets.get(&partition).map(|history| history.latest));
            late_commit(limited, known.map(|known| known != Some(latest)), &own)
        };
        read.iter().zip(own).map(compare).max().unwrap_or(LateCommit::None)
    }
}

/// Compares an `offset` of the source with the group's `own` one. `has_changed` says whether the
/// source had another offset at the promotion, if that is known.
fn late_commit(offset: i64, has_changed: Option<bool>, own: &FetchedPartition) -> LateCommit {
    match has_changed {
        _ if own.offset == offset => LateCommit::None,
        _ if own.is_mirrored => LateCommit::Missing,
        Some(false) => LateCommit::None,
        _ if own.offset < 0 => LateCommit::Missing,
        Some(true) if own.offset < offset => LateCommit::Missing,
        Some(true) => LateCommit::Overtaken,
        None if own.offset < offset => LateCommit::MissingOrReset,
        None => LateCommit::None,
    }
}
