//! One shard's record of whether its cluster owns the object store, and may write there.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use ailurus_model::{Term, TopicIdPartition};
use ailurus_rt as rt;

use crate::manifests::format::EntryVersion;
use crate::manifests::index::SavedList;

/// The lists that the store had before a broker wrote to it.
pub(crate) type SavedLists = Arc<BTreeMap<TopicIdPartition, SavedList>>;

/// One shard's results of the checks in `ownership`, `admission` and `sweep`.
#[derive(Default)]
pub(crate) struct StoreStanding {
    /// The name of the owner under which this shard may write, with the lists that its leaders must
    /// have reached.
    pub(crate) admitted: RefCell<Option<(u128, SavedLists)>>,
    /// The shard writes nothing before this time.
    pub(crate) quiet_until: Cell<Option<rt::Instant>>,
    /// Why the latest check has found that the store is not this cluster's.
    pub(crate) refusal: RefCell<Option<String>>,
    /// The partitions led here whose lists are behind the saved ones.
    pub(crate) behind: RefCell<BTreeSet<TopicIdPartition>>,
    /// The owner and the term for which this broker, as the controller, has found that the saved
    /// cluster is not ahead.
    pub(crate) compared: Cell<Option<(u128, Term)>>,
    /// The version of the cluster's entry that this broker has last begun to write.
    pub(crate) written: Cell<Option<EntryVersion>>,
    /// The objects that the last sweep of this broker has left for lack of evidence.
    pub(crate) unknown: RefCell<UnknownObjects>,
}

/// Objects that the cluster neither needs nor has retired.
#[derive(Clone, Default, Debug, serde::Serialize, serde::Deserialize)]
pub struct UnknownObjects {
    /// Their number.
    pub count: u64,
    /// The names of the first ones.
    pub names: Vec<String>,
}

impl UnknownObjects {
    /// Objects that are named. Further ones are only counted.
    const NAMED_MAX: usize = 1000;

    pub(crate) fn add(&mut self, name: impl ToString) {
        self.count += 1;
        if self.names.len() < UnknownObjects::NAMED_MAX {
            self.names.push(name.to_string());
        }
    }
}

impl StoreStanding {
    /// Returns the name of the owner under which this shard may write.
    pub(crate) fn admitted_as(&self) -> Option<u128> {
        self.admitted.borrow().as_ref().map(|(owner, _)| *owner)
    }
}
