//! Runs one broker on a contained runtime, from its start to its stop.

use std::pin::pin;
use std::rc::Rc;
use std::sync::{Arc, OnceLock, mpsc};
use std::thread::JoinHandle;

use ailurus_base::sync::race;
use ailurus_cluster::ClusterShard;
use ailurus_rt as rt;

use super::error::{EmbeddedError, EmbeddedErrorKind};
use crate::broker::{Broker, StoppingBrokers};
use crate::ephemeral::until_serving;
use crate::error::StartError;
use crate::options::BrokerOptions;

/// Receives the id of a broker when it is ready, and its error when it has failed.
pub(super) type StartObserver = mpsc::Sender<Result<i32, EmbeddedError>>;

/// The thread that owns the runtime of one broker.
pub(super) struct BrokerThread {
    id: i32,
    thread: JoinHandle<()>,
    stop: Option<oneshot::Sender<StoppingBrokers>>,
    failure: Arc<OnceLock<EmbeddedError>>,
}

impl BrokerThread {
    /// Begins to start a broker. It is ready once it knows that all of the `brokers` serve clients.
    pub(super) fn spawn(
        id: i32,
        options: BrokerOptions,
        brokers: Vec<i32>,
        progress: StartObserver,
    ) -> Result<Self, EmbeddedError> {
        let (stop, stopped) = oneshot::channel();
        let failure = Arc::<OnceLock<EmbeddedError>>::default();
        let (failed, ready) = (failure.clone(), progress.clone());
        let body = move || {
            // A receiver is gone once its start has ended. `failure` reports all later errors.
            let announce = async move |cluster| {
                until_serving(cluster, &brokers).await;
                _ = ready.send(Ok(id));
            };
            let error = match rt::run_contained(options.runtime(), move || serve(options, announce, stopped)) {
                Ok(Ok(())) => return,
                Ok(Err(error)) => EmbeddedError::of_start(error),
                Err(error) => EmbeddedError::of_runtime(error),
            };
            _ = progress.send(Err(failed.get_or_init(|| error.of_broker(id)).clone()));
        };
        match rt::start_thread(&format!("broker-{id}"), body) {
            Ok(thread) => Ok(BrokerThread { id, thread, stop: Some(stop), failure }),
            Err(error) => Err(EmbeddedError::system(format!("cannot start a thread: {error}")).of_broker(id)),
        }
    }

    /// Returns the error with which the broker has ended, if it has.
    pub(super) fn failure(&self) -> Option<&EmbeddedError> {
        self.failure.get()
    }

    /// Asks the broker to stop, also if it is still starting.
    pub(super) fn request_stop(&mut self, departure: StoppingBrokers) {
        if let Some(stop) = self.stop.take() {
            // The send fails if the broker has ended by itself.
            _ = stop.send(departure);
        }
    }

    /// Stops the broker, and waits until all of its threads have ended.
    pub(super) fn stop(mut self, departure: StoppingBrokers) -> Result<(), EmbeddedError> {
        self.request_stop(departure);
        let lost = |_| EmbeddedError::new(EmbeddedErrorKind::Panicked, "its thread has panicked").of_broker(self.id);
        self.thread.join().map_err(lost)?;
        self.failure.get().cloned().map_or(Ok(()), Err)
    }
}

async fn serve(
    options: BrokerOptions,
    announce: impl AsyncFnOnce(Rc<ClusterShard>) + 'static,
    stopped: oneshot::Receiver<StoppingBrokers>,
) -> Result<(), StartError> {
    let mut stopped = pin!(stopped.into_future());
    // A start can end at any point, as in a crash, because nothing was acknowledged yet.
    let Some(broker) = race(Broker::start(options), stopped.as_mut()).await.transpose()? else { return Ok(()) };
    let cluster = broker.cluster().local();
    let announcement = rt::spawn(rt::TaskClass::Admin, async move { announce(cluster).await });
    let departure = stopped.await.unwrap_or(StoppingBrokers::WithCluster);
    announcement.cancel().await;
    broker.stop_as(departure).await;
    Ok(())
}
