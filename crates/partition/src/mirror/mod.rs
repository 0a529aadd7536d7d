//! A partition as the copy of one in another cluster: it takes batches with the offsets that they
//! have there, and refuses clients until the copy is sealed.
//!
//! The controller's state says whether a topic is a copy, but a new leader may know an older state
//! than its predecessor. So the log records the beginning and the end of the copy, too.
//!
//! Invariants:
//! - Between these two entries, the log gets only copied batches. It gets none after the seal.
//! - The log has no gaps: fillers stand for the offsets that the source lacks. Readers do not get
//!   them, unless nothing else could advance them.
//! - Clients get no offset that the source is known to have used.
//! - No transaction is open at the seal, and the producers before it are forgotten. Their ids are
//!   those of another cluster, and may belong to other producers here.
//!
//! `entry` has what the log records.

pub(crate) mod entry;

use ailurus_model::Offset;
use ailurus_record::{BatchHeader, TransactionOutcome, filler};
use ailurus_replica::{ProgressKind, Replica};
use ailurus_rt as rt;
use ailurus_settings::IsolationLevel;
use ailurus_storage::LogEntry;
use bytes::Bytes;

use crate::append::{AppendRefusal, refusal};
use crate::partition::{MirrorRole, Partition};
use crate::read::{PartitionReadError, ReadOutcome};
use crate::transactions::{PartitionTransaction, TransactionMarker};
use entry::{CopyExactness, CopyStanding, MirrorEntry, MirrorSeal};

/// A transaction that is open in a copy.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct CopiedTransaction {
    /// The producer's id.
    pub producer_id: i64,
    /// The offset of its first record.
    pub first: Offset,
    /// When this replica learned of it, in milliseconds since 1970.
    pub since_ms: i64,
}

/// The operations on a partition as a copy.
#[derive(Clone, Copy)]
pub struct PartitionMirror<'a> {
    partition: &'a Partition,
}

impl Partition {
    /// Returns the operations on the partition as the copy of one in another cluster.
    #[inline]
    pub fn mirror(&self) -> PartitionMirror<'_> {
        PartitionMirror { partition: self }
    }

    /// Returns whether the partition takes no batches of clients, because it is a copy.
    #[inline]
    pub fn is_read_only(&self) -> bool {
        match (self.mirror_role.get(), self.mirror().logged()) {
            (None, None) => false,
            (None, Some(logged)) => logged.seal.is_none(),
            (Some(_), _) => self.mirror().logged_seal().is_none(),
        }
    }
}

impl<'a> PartitionMirror<'a> {
    /// Sets the role that the controller's state gives to the partition.
    pub fn set_role(self, role: Option<MirrorRole>) {
        self.partition.mirror_role.set(role);
    }

    /// Returns the offsets at which the latest copy has ended, if it has.
    pub fn logged_seal(self) -> Option<MirrorSeal> {
        let epoch = self.partition.mirror_role.get()?.epoch;
        self.logged().filter(|logged| logged.epoch >= epoch)?.seal
    }

    /// Returns whether the marker of a coordinator is left out, because the source decides which
    /// markers the log has.
    pub(crate) fn ignores_marker(self, ends_transaction: bool) -> bool {
        let has_begun = self.logged().is_some_and(|logged| logged.seal.is_none());
        has_begun || (self.partition.is_read_only() && !ends_transaction)
    }

    pub(crate) fn role(self) -> Option<MirrorRole> {
        self.partition.mirror_role.get()
    }

    /// Records in the log that the copy has begun, unless it says so already. Must precede
    /// [`PartitionMirror::append`] and [`PartitionMirror::skip_to`] in the same step.
    ///
    /// # Errors
    /// The partition does not lead, or is no longer the copy of this `epoch`.
    pub fn begin(self, epoch: u64) -> Result<(), AppendRefusal> {
        let begun = MirrorEntry { epoch, missed: 0, seal: None, standing: Some(self.standing()) };
        if self.role() != Some(MirrorRole { epoch, is_promoted: false }) || !self.replica().accepts() {
            return Err(AppendRefusal::NotLeader);
        }
        match self.logged() {
            Some(logged) if logged.epoch == epoch && logged.seal.is_none() && !is_ending(&logged) => Ok(()),
            Some(logged) if logged.epoch >= epoch => Err(AppendRefusal::Promoting),
            _ => self.record(begun),
        }
    }

    /// Appends a batch of the source, whose checksum the caller has verified. Only its leader epoch
    /// changes.
    ///
    /// # Errors
    /// The reason why the log takes no batch at present.
    ///
    /// # Panics
    /// If the batch begins before the end of the log.
    pub fn append(self, header: BatchHeader, bytes: Bytes, now_ms: i64) -> Result<(), AppendRefusal> {
        self.fill_to(Offset(header.base_offset))?;
        self.propose_copy(header, bytes.clone())?;
        if header.has_producer() {
            self.partition.producers_mut().observe(&header, &bytes, self.replica().committed_end(), now_ms);
            self.partition.producers_changed();
        }
        self.partition.count_append(&header);
        Ok(())
    }

    /// Continues the log at `start`, because the source has deleted the records before it. The
    /// caller deletes them here, too.
    ///
    /// # Errors
    /// The reason why the log takes no batch at present.
    ///
    /// # Panics
    /// If `start` is before the end of the log.
    pub fn skip_to(self, start: Offset) -> Result<(), AppendRefusal> {
        let (end, logged) = (self.replica().next_offset(), self.logged());
        let logged = logged.expect("the log has begun a copy");
        // The markers of the open transactions may have been among the deleted records.
        let skipped = self.abort_open(start.since(end) as usize).and_then(|()| self.fill_to(start));
        let missed = self.replica().next_offset().since(end) as u64;
        if end > Offset::ZERO && missed > 0 {
            self.record(MirrorEntry { missed: logged.missed + missed, ..logged })?;
        }
        skipped
    }

    /// Continues the log at `end`, because compaction has removed the source's records before it.
    ///
    /// # Errors
    /// The reason why the log takes no batch at present.
    ///
    /// # Panics
    /// If `end` is before the end of the log.
    pub fn fill_to(self, end: Offset) -> Result<(), AppendRefusal> {
        assert!(self.replica().next_offset() <= end, "a copy continues at {end}, before the end of its log");
        while self.replica().next_offset() < end {
            let bytes = filler(self.replica().next_offset(), end, self.partition.leader_epoch());
            self.propose_copy(BatchHeader::parse(&bytes).expect("the batch was just built"), bytes)?;
        }
        Ok(())
    }

    /// Returns what the log records about the present copy. A compacted copy that
    /// [is inherited](PartitionMirror::is_inherited) is unchecked.
    pub fn standing(self) -> CopyStanding {
        let is_unchecked = self.is_inherited() && self.partition.config().cleanup_policy.compact;
        let exactness = if is_unchecked { CopyExactness::Unchecked } else { CopyExactness::Exact };
        let unrecorded = CopyStanding { exactness, source_end: Offset::ZERO, copied_end: None };
        self.present_entry().and_then(|logged| logged.standing).unwrap_or(unrecorded)
    }

    /// Returns whether the log records the beginning of the present copy.
    pub fn has_begun(self) -> bool {
        self.present_entry().is_some()
    }

    /// Returns whether the present copy may have gaps that its log does not record: a release that
    /// does not notice them has made it, or it continues from the store after the loss of its log.
    pub fn is_inherited(self) -> bool {
        let is_resumed = self.logged().is_none()
            && self.role().is_some_and(|role| !role.is_promoted)
            && self.replica().next_offset() > Offset::ZERO
            && ailurus_replica::refoundings(self.replica().log()) > 0;
        is_resumed || self.present_entry().is_some_and(|logged| logged.standing.is_none())
    }

    /// Records `standing` in the log. Must follow [`PartitionMirror::begin`] in the same step.
    ///
    /// # Errors
    /// The reason why the log takes no entry at present.
    pub fn set_standing(self, standing: CopyStanding) -> Result<(), AppendRefusal> {
        let logged = self.logged().expect("the log has begun a copy");
        if logged.standing == Some(standing) {
            return Ok(());
        }
        self.record(MirrorEntry { standing: Some(standing), ..logged })
    }

    /// Ends the copy of a promoted partition, unless it has ended. Clients may write afterwards,
    /// from `source_end` on, or from a later end of the source that the log records.
    ///
    /// # Errors
    /// The partition does not lead, or its log is offline.
    pub fn seal(self, source_end: Offset) -> Result<(), AppendRefusal> {
        let Some(MirrorRole { epoch, is_promoted: true }) = self.role() else { return Ok(()) };
        if self.logged().is_some_and(|it| it.epoch > epoch) || self.logged_seal().is_some() {
            return Ok(());
        }
        let (known, end) = (self.standing(), self.replica().next_offset());
        let (copied_end, source_end) = (known.copied_end.unwrap_or(end), known.source_end.max(source_end));
        let standing = Some(CopyStanding { source_end, copied_end: Some(copied_end), ..known });
        let entry = MirrorEntry { epoch, missed: self.missed_offsets(), seal: None, standing };
        if known.copied_end.is_none() && (source_end > end || self.open_transactions().0 > 0) {
            // The next leader may find only some of the following entries.
            self.record(entry)?;
        }
        if !rt::planted!("leave transactions open at a promotion") {
            self.abort_open(usize::MAX)?;
        }
        self.fill_to(source_end.max(self.replica().next_offset()))?;
        let seal = Some(MirrorSeal { copied_end, end: self.replica().next_offset() });
        self.record(MirrorEntry { seal, ..entry })
    }

    /// Returns the number of offsets that the source has deleted before they were copied.
    pub fn missed_offsets(self) -> u64 {
        self.present_entry().map_or(0, |logged| logged.missed)
    }

    /// Returns the batch with the last offset of the log, whether it is committed or not. There is
    /// none if compaction has removed it.
    ///
    /// # Errors
    /// [`PartitionReadError`].
    pub async fn last_batch(self) -> Result<ReadOutcome<Option<Bytes>>, PartitionReadError> {
        let (end, log) = (self.replica().next_offset(), self.replica().log());
        let batches = match end <= self.partition.local_start() {
            true => match self.partition.read(end.plus(-1), IsolationLevel::ReadUncommitted, 1, true).await? {
                ReadOutcome::Batches(read) => read.batches,
                ReadOutcome::Waiting => return Ok(ReadOutcome::Waiting),
            },
            false => {
                let read = log.reader().read(end.plus(-1), end, 1, true).await;
                read.map_err(|_| PartitionReadError::Storage)?.batches
            }
        };
        Ok(ReadOutcome::Batches(batches.into_iter().next()))
    }

    /// Returns the number of open transactions, and the offset at which the oldest one begins.
    pub fn open_transactions(self) -> (usize, Option<Offset>) {
        let producers = self.partition.producers();
        (producers.transactions().open().len(), producers.transactions().oldest().map(|open| open.first))
    }

    /// Returns the highest id of the producers that the partition remembers. An id with an owner
    /// counts as its serial number, and ids that no cluster reaches are left out.
    pub fn producer_id_max(self) -> Option<i64> {
        self.partition.producers().serial_max()
    }

    /// Returns the open transactions.
    pub fn transactions(self) -> Vec<CopiedTransaction> {
        let copied = |(id, open): (&i64, &PartitionTransaction)| CopiedTransaction {
            producer_id: *id,
            first: open.first,
            since_ms: open.since_ms,
        };
        self.partition.producers().transactions().open().map(copied).collect()
    }

    /// Returns the offset at which the open transaction of a producer begins.
    pub fn transaction_start(self, producer_id: i64) -> Option<Offset> {
        self.partition.producers().transactions().of(producer_id).map(|open| open.first)
    }

    /// Aborts the open transaction of a producer, if there is one. The marker takes an offset.
    ///
    /// # Errors
    /// The reason why the log takes no batch at present.
    pub fn abort(self, producer_id: i64) -> Result<(), AppendRefusal> {
        let Some(open) = self.partition.producers().transactions().of(producer_id).copied() else { return Ok(()) };
        let marker = TransactionMarker {
            producer_id,
            producer_epoch: open.epoch,
            coordinator_epoch: -1,
            outcome: TransactionOutcome::Abort,
            decided_at: None,
        };
        self.partition.enqueue_marker(&marker, rt::unix_ms()).map(drop)
    }

    /// Aborts up to `count_max` open transactions.
    fn abort_open(self, count_max: usize) -> Result<(), AppendRefusal> {
        self.transactions().iter().take(count_max).try_for_each(|open| self.abort(open.producer_id))
    }

    fn replica(self) -> &'a Replica {
        self.partition.replica()
    }

    /// Returns the latest entry about a copy, whether it is committed or not.
    #[inline]
    fn logged(self) -> Option<MirrorEntry> {
        self.replica().progress(ProgressKind::Import).logged().map(MirrorEntry::decode)
    }

    fn record(self, entry: MirrorEntry) -> Result<(), AppendRefusal> {
        self.replica().propose_progress(entry.encode()).map(drop).map_err(refusal)
    }

    /// Returns the latest entry about the copy that the controller's state names.
    fn present_entry(self) -> Option<MirrorEntry> {
        let epoch = self.role()?.epoch;
        self.logged().filter(|logged| logged.epoch == epoch)
    }

    fn propose_copy(self, header: BatchHeader, bytes: Bytes) -> Result<(), AppendRefusal> {
        let replica = self.replica();
        assert!(self.logged().is_some_and(|logged| logged.seal.is_none()), "the log has begun a copy");
        let header = BatchHeader { partition_leader_epoch: replica.term().0, ..header };
        let entry = LogEntry::Batch { header, bytes };
        replica.propose(Offset(header.base_offset), header.last_offset(), entry).map(drop).map_err(refusal)
    }
}

/// Returns whether a leader has begun to seal the log.
fn is_ending(logged: &MirrorEntry) -> bool {
    logged.standing.is_some_and(|standing| standing.copied_end.is_some())
}
