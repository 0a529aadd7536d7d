//! The calls between brokers, in postcard's encoding. New variants are only added at the end.

use ailurus_cluster::metadata::mirrors::MirrorId;
use ailurus_model::{Offset, Revision};
use ailurus_partition::CopyExactness;
use serde::{Deserialize, Serialize};

/// Maximum length of the reason of a fault, in bytes.
const REASON_BYTES_MAX: usize = 400;
/// The end of the reason of a copy that is unchecked. [`CopyStatus`] cannot get a field for this at
/// format level 2. A broker of release `03f02289` takes it for a fault, and refuses a promotion.
const UNCHECKED: &str = "the copy may have missed a tombstone, and waits for a comparison with the source";
/// Maximum size of an encoded [`MirrorAnswer`].
pub(crate) const ANSWER_BYTES_MAX: u32 = REASON_BYTES_MAX as u32 + 160;

/// A request to the leader of a partition.
#[derive(Serialize, Deserialize)]
pub(crate) enum MirrorCall {
    /// Asks for the status of a mirrored partition.
    Status,
    /// Charges bytes to the limit of a mirror. One partition's leader keeps the account.
    Charge(MirrorId, u64),
    /// Stores offsets in the partition of `__consumer_offsets` that has their group.
    Commit(GroupOffsets),
    /// Like `Commit`, but a later offset of the source also replaces the commit of a client.
    /// Release `03f02289` knows neither this call nor the next one.
    Follow(SourceCommits),
    /// Compares the offsets of a group in promoted topics with those that it has here.
    Compare(SourceCommits),
}

/// The answer to a [`MirrorCall`].
#[derive(Serialize, Deserialize)]
pub(crate) enum MirrorAnswer {
    /// The replica does not lead, or cannot answer at present.
    Unavailable,
    Status(CopyStatus),
    /// The caller must wait for this many milliseconds.
    Charged(u64),
    Committed,
    /// The offsets were not stored, because the group has members here.
    GroupIsActive,
    /// The offsets were not stored, for this reason.
    CommitRefused(String),
    Compared(LateCommit),
}

/// The kind of offset that a group has committed on the source after a promotion. Later variants
/// are more serious.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub(crate) enum LateCommit {
    /// No such commit is known.
    None,
    /// An offset that the group has passed here.
    Overtaken,
    /// The source has a higher offset than a client has committed here, and its age is unknown.
    MissingOrReset,
    /// An offset that this cluster lacks.
    Missing,
}

/// Committed offsets of one group of the source.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct GroupOffsets {
    pub(crate) mirror: MirrorId,
    pub(crate) group: String,
    /// The topic, the partition, the offset and the client's text, ordered by topic.
    pub(crate) offsets: Vec<(String, i32, i64, String)>,
    /// Set for the last offsets of promoted topics: a revision of the state with the promotion.
    pub(crate) promoted_at: Option<Revision>,
}

/// Committed offsets of one group, before and after they were limited to the ends of the logs.
#[derive(Serialize, Deserialize)]
pub(crate) struct SourceCommits {
    pub(crate) limited: GroupOffsets,
    /// The value that the source has of each offset in `limited`.
    pub(crate) original: Vec<i64>,
    /// Whether the group has members on the source.
    pub(crate) is_active: bool,
}

/// A mirrored partition as its leader sees it.
#[derive(Clone, Default, Debug, Serialize, Deserialize)]
pub(crate) struct CopyStatus {
    pub(crate) start: Offset,
    /// The end of the committed records.
    pub(crate) end: Offset,
    /// The offsets that the source had when it last answered.
    pub(crate) source: Option<(Offset, Offset)>,
    /// The time by which the copy is behind.
    pub(crate) lag_ms: u64,
    /// The offsets that the source has deleted before this leader could copy them.
    pub(crate) skipped: u64,
    pub(crate) bytes_per_second: f32,
    /// The offsets per second by which the lag shrinks.
    pub(crate) gain_per_second: f32,
    /// Whether the source has confirmed the last batch.
    pub(crate) is_confirmed: bool,
    /// Whether the copy has ended, and clients may write.
    pub(crate) is_sealed: bool,
    pub(crate) open_transactions: u32,
    pub(crate) producer_id_max: i64,
    /// See [`CopyStatus::stopping_fault`] and [`CopyStatus::is_unchecked`].
    pub(crate) fault: Option<CopyFault>,
    /// The time for which the fault has lasted.
    pub(crate) stopped_ms: u64,
}

/// The reason why a partition is not copied.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct CopyFault {
    pub(crate) kind: FaultKind,
    pub(crate) reason: String,
}

/// The kinds of faults, by their remedy.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
pub(crate) enum FaultKind {
    /// The source does not answer, or has no leader.
    Unreachable,
    /// The source refuses the credentials, or the right to read.
    Denied,
    /// The source has deleted the topic, and may have another one with its name.
    Deleted,
    /// The source has other records than those that were copied.
    Diverged,
    /// The source sends a batch that cannot be stored.
    Damaged,
    /// This cluster cannot store further records.
    Local,
}

impl SourceCommits {
    /// Iterates over the partitions, each with its limited and its original offset.
    pub(crate) fn iter(&self) -> impl Iterator<Item = ((String, i32), i64, i64)> {
        let pairs = self.limited.offsets.iter().zip(&self.original);
        pairs.map(|((topic, index, limited, _), original)| ((topic.clone(), *index), *limited, *original))
    }
}

impl CopyStatus {
    /// Returns the number of offsets that only the source is known to have.
    pub(crate) fn lag(&self) -> i64 {
        self.source.map_or(0, |(start, end)| end.since(self.end.max(start)).max(0))
    }

    /// Returns the fault that keeps the partition from being copied.
    pub(crate) fn stopping_fault(&self) -> Option<&CopyFault> {
        self.fault.as_ref().filter(|fault| fault.reason != UNCHECKED)
    }

    /// Returns whether a comparison must decide if the copy differs from its source.
    pub(crate) fn is_unchecked(&self) -> bool {
        self.fault.as_ref().is_some_and(|fault| fault.reason.ends_with(UNCHECKED))
    }

    /// Returns whether the copy is known to differ from its source.
    pub(crate) fn has_diverged(&self) -> bool {
        self.fault.as_ref().is_some_and(|fault| fault.kind == FaultKind::Diverged)
    }

    /// Adds what the log records about the exactness of the copy.
    pub(crate) fn with_exactness(mut self, exactness: CopyExactness) -> CopyStatus {
        match (difference(exactness), &mut self.fault) {
            (Some(_), Some(CopyFault { kind: FaultKind::Deleted, .. })) => {}
            (Some(fault), _) => (self.fault, self.is_confirmed) = (Some(fault), false),
            (None, _) if exactness == CopyExactness::Exact => {}
            (None, None) => self.fault = Some(FaultKind::Unreachable.because(UNCHECKED)),
            (None, Some(CopyFault { reason, .. })) => {
                reason.truncate(reason.floor_char_boundary(REASON_BYTES_MAX - UNCHECKED.len() - 2));
                reason.extend(["; ", UNCHECKED]);
            }
        }
        self
    }
}

impl FaultKind {
    /// Returns a fault of this kind.
    pub(crate) fn because(self, reason: impl ToString) -> CopyFault {
        CopyFault { kind: self, reason: shortened(reason.to_string()) }
    }

    /// Returns whether the fault usually ends without an operator.
    pub(crate) fn may_pass(self) -> bool {
        matches!(self, FaultKind::Unreachable | FaultKind::Local)
    }

    /// Returns what happens next, or what an operator must do.
    pub(crate) fn remedy(self) -> &'static str {
        match self {
            FaultKind::Unreachable => {
                "the copy continues when the source is back; if it is lost, see `ailurus mirror promote --now`"
            }
            FaultKind::Denied => "grant the right on the source, or give other credentials to `ailurus mirror alter`",
            FaultKind::Deleted => {
                "`ailurus mirror promote --now` keeps the records here; to give them up, delete the topic here, or \
                 let `ailurus mirror recopy` replace it if the source has a new topic with its name"
            }
            FaultKind::Diverged => {
                "`ailurus mirror recopy` replaces the records here, and `ailurus mirror promote --now` keeps them"
            }
            FaultKind::Damaged => "repair or delete the batch on the source; the mirror keeps trying",
            FaultKind::Local => "the copy continues when the other problems of this cluster have ended",
        }
    }
}

/// Returns the fault of a copy that is known to differ from its source.
pub(crate) fn difference(exactness: CopyExactness) -> Option<CopyFault> {
    let why = match exactness {
        CopyExactness::Exact | CopyExactness::Unchecked => return None,
        CopyExactness::MissedMarker(offset) => {
            format!(
                "the copy has missed the marker of the transaction at offset {offset}, which the source has removed"
            )
        }
        CopyExactness::OtherValue(offset) => format!(
            "the key at offset {offset} has another latest value than on the source, as after a missed tombstone"
        ),
        CopyExactness::OtherRecords(offset) => format!("the source has other records than the copy at offset {offset}"),
    };
    Some(FaultKind::Diverged.because(why))
}

/// Returns the beginning of a text that may contain words of the source.
pub(crate) fn shortened(mut text: String) -> String {
    text.truncate(text.floor_char_boundary(REASON_BYTES_MAX));
    text
}
