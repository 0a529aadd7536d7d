//! The driver of a [`TransactionStm`]: adds to its [`Runtime`] a queue of the transactions that
//! need markers, and requests that wait for such markers.

use std::cell::RefCell;
use std::rc::Rc;
use std::time::Duration;

use ailurus_base::sync::Notify;
use ailurus_replica::Receipt;
use ailurus_rt as rt;
use ailurus_stm::{Loaded, LogRecord, Now, Runtime, Stm, Tick};
use bytes::Bytes;

use super::format::TransactionRecord;
use super::request::TransactionError;
use super::stm::{TransactionEffects, TransactionStm};
use crate::codec::FormatError;
use crate::error::CoordinatorError;

/// Limit for the time that a request waits for the markers of the previous transaction. Markers
/// take longer only while a partition has no leader. The client is then told to ask again.
const MARKERS_WAIT_MAX: Duration = Duration::from_secs(1);

/// The runtime of the transactional ids of one partition.
pub(super) type TransactionRuntime = Runtime<TransactionStm>;

/// The impure state that receives the effects of a [`TransactionStm`].
pub(super) struct TransactionEffectSink {
    /// The ids whose markers are to be sent.
    ending: RefCell<Vec<Rc<str>>>,
    /// Notified when `ending` has grown.
    decided: Notify,
    /// Notified when a transaction is complete, or the runtime is closed.
    completed: Notify,
    timeouts: rt::LogLimit<()>,
}

impl TransactionEffectSink {
    pub(super) fn new() -> Self {
        let timeouts = rt::LogLimit::new(5, |_, count| tracing::info!(count, "more transactions have timed out"));
        TransactionEffectSink { ending: RefCell::default(), decided: Notify::new(), completed: Notify::new(), timeouts }
    }

    /// Waits until transactions need their markers, and returns their ids.
    pub(super) async fn take_ending(&self) -> Vec<Rc<str>> {
        self.decided.until(|| Some(self.ending.take()).filter(|ids| !ids.is_empty())).await
    }
}

impl LogRecord for TransactionRecord {
    type Error = FormatError;

    fn encode(&self) -> (Bytes, Option<Bytes>) {
        TransactionRecord::encode(self)
    }

    fn decode(key: &[u8], value: Option<&[u8]>) -> Result<Option<Self>, FormatError> {
        TransactionRecord::decode(key, value)
    }
}

impl Stm for TransactionStm {
    type Record = TransactionRecord;
    type Effects = TransactionEffects;
    type EffectSink = TransactionEffectSink;
    type Error = CoordinatorError;

    fn load(&mut self, now: Now, loaded: Loaded<TransactionRecord>) {
        // The coordinator writes no transactions to its own log.
        if let Loaded::Record(record) = loaded {
            self.replay(now, record, &mut TransactionEffects::default());
        }
    }

    fn take_records(effects: &mut TransactionEffects) -> Vec<TransactionRecord> {
        std::mem::take(&mut effects.records)
    }

    fn appended(&mut self, now: Now, records: &[TransactionRecord], effects: &mut TransactionEffects) {
        records.iter().for_each(|record| self.replay(now, record.clone(), effects));
    }

    fn append_failed(
        &mut self,
        _: Now,
        _: &[TransactionRecord],
        _: CoordinatorError,
        effects: &mut TransactionEffects,
    ) {
        effects.timed_out.clear();
    }

    fn next_deadline(&self) -> Option<Tick> {
        self.first_deadline()
    }

    fn on_time(&mut self, now: Now, effects: &mut TransactionEffects) {
        self.abort_overdue(now, effects);
    }

    fn close(self, _: CoordinatorError) -> TransactionEffects {
        TransactionEffects { wakes: true, ..TransactionEffects::default() }
    }

    fn deliver(sink: &TransactionEffectSink, effects: TransactionEffects, _: Option<Receipt>) {
        for id in effects.timed_out.iter().filter(|_| sink.timeouts.admits(())) {
            tracing::info!(transactional_id = rt::log_excerpt(id), "a transaction has timed out and is aborted");
        }
        if !effects.ending.is_empty() {
            sink.ending.borrow_mut().extend(effects.ending);
            sink.decided.notify_all();
        }
        if effects.wakes {
            sink.completed.notify_all();
        }
    }
}

/// Decides a request about `id`. If the previous transaction is still ending, waits for that
/// and decides again. Returns when the answer is known to be that of the current coordinator.
pub(super) async fn decide<R>(
    runtime: &TransactionRuntime,
    id: &str,
    mut verb: impl FnMut(&mut TransactionStm, Now, &mut TransactionEffects) -> Result<R, TransactionError>,
) -> Result<R, TransactionError> {
    let deadline = rt::now() + MARKERS_WAIT_MAX;
    loop {
        let end = runtime.log().end();
        let mut result = runtime.carry_out(&mut verb)?;
        let has_appended = runtime.log().end() != end;
        if matches!(result, Err(TransactionError::Ending)) && until_complete(runtime, id, deadline).await {
            continue;
        }
        runtime.until_acked(&mut result).await;
        // A coordinator that was replaced without knowing it would fence the current producer,
        // or verify a transaction that has ended. The commit of a new record rules that out.
        if !has_appended && !runtime.confirm_leadership().await {
            return Err(CoordinatorError::NotCoordinator.into());
        }
        return result;
    }
}

/// Waits until the transaction of `id` is not ending. Returns false if `deadline` comes first.
async fn until_complete(runtime: &TransactionRuntime, id: &str, deadline: rt::Instant) -> bool {
    let is_ending = |stm: &TransactionStm| stm.get(id).is_some_and(|transaction| transaction.state.is_ending());
    let complete = runtime.sink.completed.until(|| (runtime.look(is_ending) != Ok(true)).then_some(()));
    rt::now() < deadline && rt::timeout(deadline - rt::now(), complete).await.is_ok()
}

/// Removes expired ids at this interval, for as long as the runtime serves.
pub(super) async fn sweep(runtime: Rc<TransactionRuntime>, interval: Duration) {
    loop {
        rt::sleep_coarse(interval).await;
        let expire = |stm: &mut TransactionStm, now, effects: &mut TransactionEffects| {
            Ok::<_, CoordinatorError>(stm.expire(now, effects))
        };
        while runtime.ask(expire).await.flatten().is_ok_and(|removed| removed > 0) {}
    }
}
