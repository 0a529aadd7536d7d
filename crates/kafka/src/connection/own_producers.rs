//! The producer ids that a connection is known to own.
//!
//! The owner of an id never changes, so an entry never expires. A connection usually serves one
//! producer, and only the latest id of each kind is kept.

use std::cell::{Cell, RefCell};

/// The latest producer ids whose owners were checked for one connection.
#[derive(Clone, Default)]
pub(crate) struct OwnProducers {
    idempotent: Cell<Option<i64>>,
    transactional: RefCell<Option<(i64, Box<str>)>>,
}

impl OwnProducers {
    /// Returns whether the id is known to belong to the connection's principal.
    pub(crate) fn has_idempotent(&self, producer_id: i64) -> bool {
        self.idempotent.get() == Some(producer_id)
    }

    pub(crate) fn set_idempotent(&self, producer_id: Option<i64>) {
        self.idempotent.set(producer_id);
    }

    /// Returns whether the producer id is known to belong to the transactional id.
    pub(crate) fn has_transactional(&self, id: &str, producer_id: i64) -> bool {
        self.transactional.borrow().as_ref().is_some_and(|(known, owner)| *known == producer_id && **owner == *id)
    }

    pub(crate) fn set_transactional(&self, id: &str, producer_id: i64) {
        self.transactional.replace(Some((producer_id, id.into())));
    }
}
