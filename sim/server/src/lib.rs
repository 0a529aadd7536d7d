//! Starts, awaits and stops the processes of a simulated cluster, from outside their machines.
//!
//! The simulator and the tests of the broker both build their clusters from this crate. It does not
//! import the broker, so the broker's tests need not compile the simulator. The caller supplies the
//! program of each server. Both also read the cluster's Iceberg tables with [`table`].
//!
//! Invariant: nothing here adds a task, a timer or a random number to a run.

pub mod table;

use std::cell::{Cell, Ref, RefCell};
use std::future::poll_fn;
use std::rc::Rc;
use std::task::{Poll, Waker};
use std::time::Duration;

use ailurus_rt::sim::{MachineId, Outcome, ProcessHandle, World};

/// A process that offers a service `S` until it is told to stop. `T` is the result of its program.
pub struct SimServer<S, T> {
    control: Rc<ServerControl<S>>,
    process: ProcessHandle<T>,
}

/// The state that the program of a server shares with its [`SimServer`].
pub struct ServerControl<S> {
    service: RefCell<Option<S>>,
    must_stop: Cell<bool>,
    waiter: Cell<Option<Waker>>,
}

impl<S: 'static, T: 'static> SimServer<S, T> {
    /// Starts `main` on a machine without a process.
    pub fn start(
        world: &mut World,
        machine: MachineId,
        main: impl AsyncFnOnce(Rc<ServerControl<S>>) -> T + 'static,
    ) -> Self {
        let control = Rc::new(ServerControl {
            service: RefCell::new(None),
            must_stop: Cell::new(false),
            waiter: Cell::new(None),
        });
        SimServer { control: control.clone(), process: world.start(machine, move || main(control)) }
    }

    /// Returns the service that the program has offered. A crash does not withdraw it.
    pub fn service(&self) -> Ref<'_, Option<S>> {
        self.control.service.borrow()
    }

    /// Tells the program to stop in an orderly way.
    pub fn stop(&self) {
        self.control.must_stop.set(true);
        if let Some(waiter) = self.control.waiter.take() {
            waiter.wake();
        }
    }

    /// Returns whether the program was told to stop.
    pub fn must_stop(&self) -> bool {
        self.control.must_stop()
    }

    /// Returns true until the process has ended.
    pub fn is_running(&self) -> bool {
        self.process.is_running()
    }

    /// Returns how the process ended. See [`ProcessHandle::outcome`].
    pub fn outcome(&self) -> Option<Outcome<T>> {
        self.process.outcome()
    }
}

impl<S> ServerControl<S> {
    /// Reports that the start is complete.
    pub fn offer(&self, service: S) {
        self.service.replace(Some(service));
    }

    /// Takes the offered service back.
    pub fn withdraw(&self) -> Option<S> {
        self.service.take()
    }

    /// Returns whether the program was told to stop.
    pub fn must_stop(&self) -> bool {
        self.must_stop.get()
    }

    /// Waits until the program is told to stop. Only one task may wait.
    pub async fn until_stop(&self) {
        poll_fn(|context| {
            self.waiter.set(Some(context.waker().clone()));
            if self.must_stop() { Poll::Ready(()) } else { Poll::Pending }
        })
        .await;
    }
}

/// Runs the world until all `servers` offer their services.
///
/// # Errors
/// Returns the outcome of a server that has ended, or `None` if `time_max` has passed.
pub fn until_serving<S: 'static, T: 'static>(
    world: &mut World,
    servers: &[&SimServer<S, T>],
    time_max: Duration,
) -> Result<(), Option<Outcome<T>>> {
    let all_serve = || servers.iter().all(|server| server.service().is_some());
    world.run_until(world.now() + time_max, || all_serve() || servers.iter().any(|server| !server.is_running()));
    match servers.iter().find_map(|server| server.outcome()) {
        None if all_serve() => Ok(()),
        outcome => Err(outcome),
    }
}

/// Tells `servers` to stop, and runs the world until they have ended, for at most `time_max`.
pub fn stop_all<S: 'static, T: 'static>(world: &mut World, servers: &[&SimServer<S, T>], time_max: Duration) {
    servers.iter().for_each(|server| server.stop());
    world.run_until(world.now() + time_max, || !servers.iter().any(|server| server.is_running()));
}

/// Runs `task` as the process of `machine`. Returns `None` if it has not ended after `time_max`.
pub fn run_task<T: 'static>(
    world: &mut World,
    machine: MachineId,
    time_max: Duration,
    task: impl Future<Output = T> + 'static,
) -> Option<Outcome<T>> {
    let process = world.start(machine, || task);
    world.run_until(world.now() + time_max, || !process.is_running());
    process.outcome()
}
