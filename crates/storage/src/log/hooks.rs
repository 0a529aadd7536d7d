//! The functions through which a log asks the layer above for the state of producers and
//! transactions. To the log, this state is opaque.

use std::cell::RefCell;
use std::rc::Rc;

use ailurus_model::Offset;
use bytes::Bytes;

use super::aborts::{AbortIndex, Decided};

/// A function that returns the encoded producer state at the end of the committed records, whose
/// offset is passed to it; see [`LogHooks::set_state_source`].
pub type StateSource = Rc<dyn Fn(Offset) -> Bytes>;

/// A function that replaces the producer state by that of another replica; see
/// [`LogHooks::set_state_sink`].
pub type StateSink = Rc<dyn Fn(Option<Bytes>)>;

/// A function that returns all producers that are still known, each with the last offset of its
/// last committed batch. The offset at which the committed records end is passed to it; see
/// [`LogHooks::set_producer_source`].
pub type ProducerSource = Rc<dyn Fn(Offset) -> Vec<(i64, Offset)>>;

/// A function that returns the part of the log whose transactions are decided. The offset at which
/// the committed records end is passed to it; see [`LogHooks::set_transaction_source`].
pub type TransactionSource = Rc<dyn Fn(Offset) -> Decided>;

/// The functions that the owner of a log has set.
#[derive(Default)]
pub struct LogHooks {
    state_source: RefCell<Option<StateSource>>,
    state_sink: RefCell<Option<StateSink>>,
    producer_source: RefCell<Option<ProducerSource>>,
    transaction_source: RefCell<Option<TransactionSource>>,
}

impl LogHooks {
    /// Sets the function that returns the producer state. It is called when a checkpoint is
    /// written. It must not wait, nor call the log.
    pub fn set_state_source(&self, source: StateSource) {
        *self.state_source.borrow_mut() = Some(source);
    }

    /// Sets the function that receives the producer state of `CopyReceiver::extend` and
    /// `CopyReceiver::restart_at`, in the step in which the log changes. It must not call the log.
    pub fn set_state_sink(&self, sink: StateSink) {
        *self.state_sink.borrow_mut() = Some(sink);
    }

    /// Sets the function that returns the producers that are still known. It is called when a
    /// compaction begins, which never removes the last batch of such a producer completely. Without
    /// this function the log is not compacted. It must not wait, nor call the log.
    pub fn set_producer_source(&self, source: ProducerSource) {
        *self.producer_source.borrow_mut() = Some(source);
    }

    /// Sets the function that tells compaction about transactions. Without it, no transaction is
    /// open or aborted. It must not wait, nor call the log.
    pub fn set_transaction_source(&self, source: TransactionSource) {
        *self.transaction_source.borrow_mut() = Some(source);
    }

    pub(super) fn has_state_source(&self) -> bool {
        self.state_source.borrow().is_some()
    }

    /// Returns the encoded producer state at the offset `end`, if there is a state source.
    pub(super) fn state_at(&self, end: impl FnOnce() -> Offset) -> Option<Bytes> {
        let source = self.state_source.borrow().clone();
        source.map(|source| source(end()))
    }

    /// Passes the producer state of another replica to the state sink, if there is one.
    pub(super) fn replace_state(&self, producers: Option<Bytes>) {
        let sink = self.state_sink.borrow().clone();
        if let Some(sink) = sink {
            sink(producers);
        }
    }

    pub(super) fn producer_source(&self) -> Option<ProducerSource> {
        self.producer_source.borrow().clone()
    }

    /// Returns the part of the log whose transactions are decided. The committed records end at
    /// `below`.
    pub(super) fn decided(&self, below: Offset) -> Decided {
        let source = self.transaction_source.borrow().clone();
        source.map_or(Decided { below, aborts: AbortIndex::default() }, |source| source(below))
    }
}
