//! The state of the transaction coordinator on one shard: its runtimes, and unused producer ids.
//!
//! The controller reserves producer ids in blocks, and each shard uses one block at a time. No id
//! is used twice. The unused ids of a block are lost when the broker restarts.

use std::cell::{RefCell, RefMut};
use std::collections::BTreeSet;
use std::ops::Range;
use std::rc::Rc;

use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_cluster::{ClusterShard, TRANSACTIONS_TOPIC};
use ailurus_model::{Offset, PartitionId};
use ailurus_partition::producers::ids::SERIAL_END;
use ailurus_rt::{self as rt, Instant};
use ailurus_stm::{Now, Runtimes, until_space};

use super::driver::{self, TransactionRuntime};
use super::owners::assigns_owners;
use super::request::{AddPartitionsToTxn, TransactionError};
use super::stm::{TransactionConfig, TransactionEffects, TransactionMemory, TransactionStm};
use crate::error::CoordinatorError;
use crate::late_requests::RequestArrival;

/// Number of producer ids that a shard reserves at once. A Kafka broker reserves as many.
const BLOCK: i64 = 1000;

/// The transaction coordinator on one shard.
pub(super) struct TransactionShard {
    pub(super) cluster: Rc<ClusterShard>,
    pub(super) runtimes: Runtimes<TransactionStm>,
    /// The partitions that this shard has begun to load since the broker started.
    pub(super) ever_led: RefCell<BTreeSet<PartitionId>>,
    held: Rc<TransactionMemory>,
    producer_ids: RefCell<Range<i64>>,
}

impl TransactionShard {
    pub(super) fn new(cluster: Rc<ClusterShard>) -> Self {
        let runtimes = Runtimes::new(cluster.clone(), TRANSACTIONS_TOPIC);
        TransactionShard {
            cluster,
            runtimes,
            ever_led: RefCell::default(),
            held: Rc::default(),
            producer_ids: RefCell::new(0..0),
        }
    }

    /// Returns a state machine without ids, with the current settings. For `old_before`, see
    /// [`TransactionConfig`].
    pub(super) fn empty_stm(&self, old_before: Instant) -> TransactionStm {
        let settings = self.cluster.settings();
        let config = TransactionConfig {
            timeout_ms_max: settings.transaction_max_timeout_ms,
            expiration_ms: settings.transactional_id_expiration_ms.into(),
            bytes_max: self.cluster.limits().transaction_bytes,
            old_before,
        };
        TransactionStm::new(config, self.held.clone())
    }

    /// Returns the runtime of a transactional id, if this shard serves it.
    pub(super) fn runtime_of(&self, id: &str) -> Result<Rc<TransactionRuntime>, CoordinatorError> {
        let partition = self.runtimes.partition_of(id).ok_or(CoordinatorError::CoordinatorNotAvailable)?;
        self.runtimes.get(partition.partition).ok_or(CoordinatorError::NotCoordinator)
    }

    /// Decides a request about `id`; see [`driver::decide`]. `verb` gets unused producer
    /// ids, and is called again with more if it needs them.
    pub(super) async fn decide<R, V>(&self, id: &str, verb: V) -> Result<R, TransactionError>
    where
        V: Fn(&mut TransactionStm, Now, &mut Range<i64>, &mut TransactionEffects) -> Result<R, TransactionError>,
    {
        let runtime = self.runtime_of(id)?;
        until_space(&self.cluster).await.map_err(CoordinatorError::from)?;
        loop {
            let decided =
                driver::decide(&runtime, id, |stm, now, effects| verb(stm, now, &mut self.usable_ids(), effects));
            match decided.await {
                Err(TransactionError::NoProducerId) if self.reserve_producer_ids().await => {}
                result => return result,
            }
        }
    }

    /// Adds or verifies partitions. Returns the end of the coordinator's log at that moment. It
    /// lies after the Complete record of the previous transaction, and not after this one's
    /// Prepare.
    pub(super) async fn add_partitions(
        &self,
        request: &AddPartitionsToTxn,
        connected_at: Option<Instant>,
    ) -> Result<Offset, TransactionError> {
        let runtime = self.runtime_of(&request.id)?;
        let add_partitions = |stm: &mut TransactionStm, now, _: &mut Range<i64>, effects: &mut TransactionEffects| {
            let arrival = connected_at.map(|connected_at| RequestArrival { connected_at, arrived_at: rt::now() });
            stm.add_partitions(now, request, arrival, effects)?;
            stm.note_offsets(request, rt::now());
            Ok(runtime.log().end())
        };
        self.decide(&request.id, add_partitions).await
    }

    /// Returns an unused producer id, or `None` if there is none and no controller.
    pub(super) async fn next_producer_id(&self) -> Option<i64> {
        loop {
            let next = self.usable_ids().next();
            if next.is_some() || !self.reserve_producer_ids().await {
                return next;
            }
        }
    }

    /// Borrows the unused ids. A block is given up if a mirror may copy batches with its ids.
    fn usable_ids(&self) -> RefMut<'_, Range<i64>> {
        let mut ids = self.producer_ids.borrow_mut();
        if ids.start < self.cluster.state().mirrors().producer_id_min() {
            *ids = 0..0;
        }
        ids
    }

    /// Asks the controller for a block of producer ids. Returns false if there is no controller.
    async fn reserve_producer_ids(&self) -> bool {
        if self.cluster.is_cut_off() {
            return false;
        }
        let Ok(Reply::ProducerIds(first)) = self.cluster.submit(Command::ReserveProducerIds(BLOCK)).await else {
            return false;
        };
        if first + BLOCK >= SERIAL_END && assigns_owners(&self.cluster) {
            tracing::warn!(
                first,
                "producer ids are too high to show their owners, so only transactional batches are checked"
            );
        }
        // Several requests may have reserved a block at the same time.
        let mut ids = self.usable_ids();
        if ids.is_empty() {
            *ids = first..first + BLOCK;
        }
        true
    }
}
