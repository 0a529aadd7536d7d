//! The instances of this broker, with the tasks that keep them in their groups and end idle ones.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use ailurus_kafka::relay::RelayedUser;
use ailurus_rt as rt;
use bytes::Bytes;
use tokio::sync::Mutex;

use super::call::{InstanceCall, InstanceKey, InstanceOutcome};
use super::consumer::RestConsumer;
use super::share::ShareWorker;
use crate::error::RestError;
use crate::proxy::context::{ProxyContext, ProxyResources};
use crate::proxy::request::ProxyReply;
use crate::proxy::route::InstanceAction;

/// The interval at which an instance sends a heartbeat and commits automatically.
const TICK_INTERVAL: Duration = Duration::from_secs(1);
/// The time that all instances have to leave their groups when the broker stops.
const GOODBYE_TIME_MAX: Duration = Duration::from_secs(1);

/// The state of an instance.
pub(super) enum InstanceState {
    Consumer(RestConsumer),
    Share(ShareWorker),
}

struct ProxyInstance {
    /// The latest caller, as whom the instance acts between requests.
    user: RefCell<RelayedUser>,
    used_at: Cell<rt::Instant>,
    /// `None` once the instance is closed.
    state: Mutex<Option<InstanceState>>,
}

/// The instances of this broker.
pub(super) struct InstanceTable {
    resources: Rc<ProxyResources>,
    instances: RefCell<BTreeMap<InstanceKey, Rc<ProxyInstance>>>,
    instances_max: usize,
}

impl InstanceTable {
    pub(super) fn new(resources: Rc<ProxyResources>, instances_max: usize) -> Rc<Self> {
        Rc::new(InstanceTable { resources, instances: RefCell::default(), instances_max })
    }

    /// Adds an instance. Returns false if there is one with this key.
    pub(super) fn insert(self: &Rc<Self>, call: &InstanceCall, state: InstanceState) -> Result<bool, RestError> {
        let mut instances = self.instances.borrow_mut();
        if instances.contains_key(&call.key) {
            return Ok(false);
        }
        if instances.len() >= self.instances_max {
            let count = self.instances_max;
            return Err(RestError::new(
                42901,
                format_args!("this broker has memory for {count} instances, and is full"),
            ));
        }
        let (user, used_at) = (RefCell::new(call.user()), Cell::new(rt::now()));
        let instance = Rc::new(ProxyInstance { user, used_at, state: Mutex::new(Some(state)) });
        instances.insert(call.key.clone(), instance.clone());
        let (table, key) = (self.clone(), call.key.clone());
        let task = async move { table.resources.shard.work.run(Box::pin(table.maintain(&key, &instance))).await };
        rt::spawn(rt::TaskClass::Admin, task).detach();
        Ok(true)
    }

    /// Carries out a request, if this broker has its instance.
    pub(super) fn handle<'a>(
        &'a self,
        call: &'a InstanceCall,
        body: &'a Bytes,
    ) -> rt::BorrowingFuture<'a, InstanceOutcome> {
        Box::pin(async move {
            let instance = self.instances.borrow().get(&call.key)?.clone();
            if call.action == InstanceAction::Find {
                return Some(Ok(ProxyReply::no_content()));
            }
            if call.action == InstanceAction::Supersede {
                // A member of a share group has the id of its successor, and so must not leave.
                instance.state.lock().await.take_if(|state| matches!(state, InstanceState::Share(_)));
                self.close(&call.key).await;
                return Some(Ok(ProxyReply::no_content()));
            }
            instance.user.replace(call.user());
            instance.used_at.set(rt::now());
            let mut state = match (instance.state.try_lock(), call.action) {
                (Ok(state), _) => state,
                // By its turn, the client might have left, and the records would be lost.
                (Err(_), InstanceAction::Poll | InstanceAction::Take) => {
                    return Some(Err(RestError::unavailable("the instance is busy with its group or another request")));
                }
                (Err(_), _) => instance.state.lock().await,
            };
            let context = self.context_of(&instance);
            Some(match (state.as_mut()?, call.action) {
                (InstanceState::Consumer(_), InstanceAction::Delete)
                | (InstanceState::Share(_), InstanceAction::Leave) => {
                    self.forget(&call.key, &instance);
                    state.take()?.close(&context, true).await.map(|()| ProxyReply::no_content())
                }
                (InstanceState::Consumer(consumer), _) => consumer.handle(&context, call, body).await,
                (InstanceState::Share(worker), _) => worker.handle(&context, call, body).await,
            })
        })
    }

    /// Removes an instance that its client has not deleted, and lets it leave its group.
    pub(super) async fn close(&self, key: &InstanceKey) {
        let Some(instance) = self.instances.borrow_mut().remove(key) else { return };
        let Some(state) = instance.state.lock().await.take() else { return };
        if let Err(RestError { message, .. }) = state.close(&self.context_of(&instance), false).await {
            tracing::debug!(group = ?key.group, ?message, "an instance of the proxy has not left its group");
        }
    }

    pub(super) async fn close_all(self: &Rc<Self>) {
        let close = |key: &InstanceKey| {
            let (table, key) = (self.clone(), key.clone());
            let closed = async move { rt::timeout(GOODBYE_TIME_MAX, table.close(&key)).await };
            rt::spawn(rt::TaskClass::Admin, closed)
        };
        let tasks: Vec<_> = self.instances.borrow().keys().map(close).collect();
        for task in tasks {
            let _its_session_times_out = task.await;
        }
    }

    async fn maintain(&self, key: &InstanceKey, instance: &Rc<ProxyInstance>) {
        loop {
            rt::sleep(TICK_INTERVAL).await;
            let idle_ms = self.resources.shard.kafka.cluster().settings().proxy_instance_idle_ms;
            if instance.used_at.get().elapsed() >= Duration::from_millis(idle_ms as u64) && self.has(key, instance) {
                return self.close(key).await;
            }
            match instance.state.lock().await.as_mut() {
                Some(InstanceState::Consumer(consumer)) => consumer.tick(&self.context_of(instance)).await,
                Some(InstanceState::Share(worker)) => worker.tick(&self.context_of(instance)).await,
                None => return,
            }
        }
    }

    pub(super) fn contains(&self, key: &InstanceKey) -> bool {
        self.instances.borrow().contains_key(key)
    }

    fn context_of(&self, instance: &ProxyInstance) -> ProxyContext {
        self.resources.context(&instance.user.borrow())
    }

    /// Returns whether `key` still names this instance, and not a later one.
    fn has(&self, key: &InstanceKey, instance: &Rc<ProxyInstance>) -> bool {
        self.instances.borrow().get(key).is_some_and(|known| Rc::ptr_eq(known, instance))
    }

    fn forget(&self, key: &InstanceKey, instance: &Rc<ProxyInstance>) {
        if self.has(key, instance) {
            self.instances.borrow_mut().remove(key);
        }
    }
}

impl InstanceState {
    /// Leaves the group. A client that asks for this has received its last records.
    fn close(self, context: &ProxyContext, is_asked: bool) -> rt::BorrowingFuture<'_, Result<(), RestError>> {
        Box::pin(async move {
            match self {
                InstanceState::Consumer(mut consumer) => consumer.release(context, is_asked).await,
                InstanceState::Share(worker) => worker.close(context).await,
            }
        })
    }
}
