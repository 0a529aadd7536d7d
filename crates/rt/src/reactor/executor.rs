//! The main loop of a shard, and the start and shutdown of the runtime.
//!
//! ```text
//! turn:  tasks woken by other threads -> calls from other shards (run inline, until the quota)
//!        -> jobs from other threads -> timers
//!        -> tasks by virtual time until the quota, or until 50 us of background -> notify peers
//!        -> more to do? poll the driver : poll the queues for a while, then sleep in the driver
//! ```
//!
//! Invariants:
//! - Submitted operations reach the kernel within one turn. Between two turns, completions are
//!   polled at least every 10 us.
//! - Within one turn, neither inline calls nor tasks run for longer than the quota plus the
//!   duration of one of them.
//! - All run time is charged to a task class and monitored by the watchdog.
//! - A sleeping shard is woken by every event: I/O, a timer or a notification from another thread.

use crate::calls::crossing::{Crossing, connect};
use crate::calls::hub::{BARRIERS, Hub, HubMessage};
use crate::calls::sharded::Lane;
use crate::config::{RuntimeConfig, RuntimeError, Spin};
use crate::fs::space::SpaceLimit;
use crate::process::containment::{Containment, contain};
use crate::random::generator::{mix, seed_from_kernel};
use crate::reactor::backend::climb;
use crate::reactor::driver::Driver;
use crate::reactor::pinning::{self, Cpus, PinState, Pinner};
use crate::reactor::shard::{Machine, Shard};
use crate::reactor::spin::SpinHistory;
use crate::reactor::thread::start_thread_on;
use crate::reactor::watchdog::Watchdog;
use crate::task::blocking::pool::Pool;
use crate::task::boxed::LocalBoxFuture;
use crate::task::class::{QUOTA_NS, TaskClass};
use crate::task::{spawn, stop_or_resume};
use ailurus_model::ShardId;
use async_task::Runnable;
use std::any::Any;
use std::future::Future;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{Ordering, fence};
use std::sync::mpsc;
use std::thread::JoinHandle;
use std::time::Duration;

/// Run time in nanoseconds after which a task of a background class yields.
const BACKGROUND_NS: u64 = 50_000;
// The time of background tasks counts towards the quota of all tasks.
const _: () = assert!(BACKGROUND_NS <= QUOTA_NS);
/// The longest time for which the notification of a peer is delayed, so that several messages share
/// one notification.
const NOTIFY_DELAY_NS: u64 = 20_000;
/// Maximum number of jobs from other threads that a shard starts per turn.
const OUTSIDE_PER_TURN: usize = 16;
/// How long a shard polls the queues before it sleeps, if it may. This is about the cost of one
/// sleep, so that polling costs at most about twice as much as the best decision would. A limit
/// five times as long used more CPU time under a load of small requests and answered no client
/// sooner (docs/adr, 0009).
const SPIN_MAX: Duration = Duration::from_micros(10);
/// While a shard polls the queues, it reads the clock once per this many polls.
const LOOKS_PER_CLOCK: u32 = 32;
/// Separates the seeds of the hashers from those of the random generators if both derive from one
/// configured seed.
const HASH_SEED: u64 = 0x4a5e_ed00;
/// Buffers that were unused for this long are returned to the operating system.
const TRIM_PERIOD_NS: u64 = 5_000_000_000;

/// Starts the shards, runs `main` on shard 0 and returns its result.
///
/// When `main` returns, all shards are stopped in order: first tasks are dropped, then services,
/// then the messages in the queues return to the shards that sent them. The function waits for
/// unfinished work of the kernel and of [`crate::run_blocking`].
///
/// # Errors
/// Returns an error if no I/O backend is available or if a thread does not start.
///
/// # Panics
/// If a task panics on any shard, all shards stop immediately and the panic is resumed here.
pub fn run<T, F>(config: RuntimeConfig, main: impl FnOnce() -> F + Send + 'static) -> Result<T, RuntimeError>
where
    T: Send + 'static,
    F: Future<Output = T> + 'static,
{
    let (result, results) = mpsc::channel();
    run_shards(config, Box::new(move || Box::pin(async move { _ = result.send(main().await) })))?;
    results.try_recv().map_err(|_| RuntimeError::Lost)
}

/// The part of [`run`] that is not compiled again for each caller.
fn run_shards(config: RuntimeConfig, main: Box<dyn FnOnce() -> LocalBoxFuture<()> + Send>) -> Result<(), RuntimeError> {
    let cpus = Cpus::of_process();
    let shards = shard_count(&config, &cpus)?;
    let spin_max_ns = spin_max_ns(&config, shards, &cpus);
    let seed = config.seed.unwrap_or_else(seed_from_kernel);
    // This seed is drawn separately. Random numbers are visible in ids that clients receive, and
    // their seed can be computed from them. A client that knew the seed of the hashers could choose
    // keys that all fall into one bucket.
    let hash_seed = config.seed.map_or_else(seed_from_kernel, |seed| mix(seed ^ HASH_SEED));
    let space = space(&config)?;
    let pin_state = cpus.first_state(config.pin, shards);
    let hub = Hub::new(config, shards, spin_max_ns, space, cpus.set)
        .map_err(|error| RuntimeError::NoDriver(format!("no eventfd for blocking work: {error}")))?;
    hub.pin_state.set(pin_state);
    let pool = ClosingPool(hub.pool.clone());
    let _background = hub.background.clone().map(ClosingPool);
    let mut main = Some(move || {
        spawn(TaskClass::Cluster, async move {
            main().await;
            Shard::with(|shard| shard.hub.phase.stop());
        })
        .detach();
    });

    let (ready, readies) = mpsc::channel();
    let mut threads = Vec::new();
    for (id, crossing) in connect(shards, hub.config.lane_credits).into_iter().enumerate() {
        let (go, going) = mpsc::channel();
        let birth = Birth {
            id: ShardId(id as u16),
            hub: hub.clone(),
            crossing,
            seed: mix(seed ^ mix(id as u64)),
            hash_seed: mix(hash_seed ^ mix(id as u64)),
            cpu: pin_state.is_pinned().then(|| cpus.ids[id]),
            ready: ready.clone(),
            going,
        };
        let first = if id == 0 { main.take() } else { None };
        let thread = start_thread_on(None, &format!("shard-{id}"), move || birth.live(first))
            .map_err(|source| RuntimeError::Thread { shard: id as u16, source });
        // After an error, the threads that were already started see their channel close, and end.
        threads.push((thread?, go));
    }
    drop(ready);
    for _ in 0..shards {
        #[allow(clippy::disallowed_methods, reason = "this thread is no shard")]
        readies.recv().unwrap_or(Err(RuntimeError::Lost))?;
    }
    let pinner = Pinner::new(&hub, cpus);
    let _watchdog = Watchdog::start(hub, pinner).map_err(|source| RuntimeError::Thread { shard: shards, source })?;
    finish(threads);
    // Blocking work that is still running may write to files. It must end before the next runtime
    // in this process uses them. A containment waits for the threads instead, because after a
    // failure there may be jobs without a thread.
    if Containment::current().is_none() {
        pool.0.wait_idle();
    }
    Ok(())
}

/// Like [`run`], for a runtime in the process of another program, which it must never end.
///
/// A panic or a call of [`crate::fatal()`] stops all shards as if `main` had returned. When this
/// function returns, all threads of the runtime have finished, including those of
/// [`crate::start_thread`], and its locks are released. The program must unwind on panics.
///
/// # Errors
/// The errors of [`run`], [`RuntimeError::Fatal`] and [`RuntimeError::Panicked`].
pub fn run_contained<T, F>(config: RuntimeConfig, main: impl FnOnce() -> F + Send + 'static) -> Result<T, RuntimeError>
where
    T: Send + 'static,
    F: Future<Output = T> + 'static,
{
    contain(|| run(config, main))
}

/// Closes the thread pool on each way out of [`run`], so that no idle thread stays behind.
struct ClosingPool(Arc<Pool>);

impl Drop for ClosingPool {
    fn drop(&mut self) {
        self.0.close();
    }
}

/// Lets all shards start their main loops, waits until they have ended, and resumes a panic of any
/// of them.
fn finish(threads: Vec<(JoinHandle<()>, mpsc::Sender<()>)>) {
    let mut panic: Option<Box<dyn Any + Send>> = None;
    let threads: Vec<JoinHandle<()>> = threads
        .into_iter()
        .map(|(thread, go)| {
            // A shard that has already panicked has closed its channel. Its panic is found below.
            _ = go.send(());
            thread
        })
        .collect();
    for thread in threads {
        if let Err(payload) = thread.join() {
            panic.get_or_insert(payload);
        }
    }
    if let Some(payload) = panic {
        resume_unwind(payload);
    }
}

fn shard_count(config: &RuntimeConfig, cpus: &Cpus) -> Result<u16, RuntimeError> {
    let shards = if config.shards == 0 { cpus.usable } else { config.shards };
    match u16::try_from(shards) {
        Ok(shards) if shards <= 1024 => Ok(shards),
        _ => Err(RuntimeError::Config(format!("{shards} shards: at most 1024"))),
    }
}

fn space(config: &RuntimeConfig) -> Result<SpaceLimit, RuntimeError> {
    match (config.disk_space_max, &config.disk_space_root) {
        (None, _) => Ok(SpaceLimit::unlimited()),
        (Some(max), Some(root)) => {
            let wrong =
                |error| RuntimeError::Config(format!("no space can be counted below {}: {error}", root.display()));
            SpaceLimit::new(max, root).map_err(wrong)
        }
        (Some(_), None) => Err(RuntimeError::Config("a limit of disk space needs the directory that it is for".into())),
    }
}

fn spin_max_ns(config: &RuntimeConfig, shards: u16, cpus: &Cpus) -> u64 {
    let max = match config.spin {
        Spin::Off => Duration::ZERO,
        Spin::Adaptive { max } => max,
        Spin::Auto if shards == 1 || usize::from(shards) > cpus.usable || cpus.has_quota() => Duration::ZERO,
        Spin::Auto => SPIN_MAX,
    };
    max.as_nanos() as u64
}

/// The values that a new thread needs to become a shard.
struct Birth {
    id: ShardId,
    hub: Arc<Hub>,
    crossing: Crossing,
    seed: u64,
    hash_seed: u64,
    cpu: Option<usize>,
    ready: mpsc::Sender<Result<(), RuntimeError>>,
    going: mpsc::Receiver<()>,
}

impl Birth {
    fn live(self, first: Option<impl FnOnce()>) {
        if let Some(cpu) = self.cpu
            && let Err(error) = rustix::thread::sched_setaffinity(None, &pinning::only(cpu))
        {
            tracing::warn!(shard = self.id.0, cpu, %error, "cannot pin the shard to a CPU");
            self.hub.pin_state.set(PinState::Refused);
        }
        ailurus_base::hash::set_seed(self.hash_seed);
        let driver = match climb(&self.hub.config) {
            Ok(driver) => driver,
            Err(error) => {
                // `run` may already have returned with an error.
                _ = self.ready.send(Err(error));
                return;
            }
        };
        self.hub.inbox(self.id).set_waker(driver.waker());
        self.hub.inbox(self.id).thread.store(rustix::thread::gettid().as_raw_nonzero().get(), Ordering::Relaxed);
        let hub = self.hub.clone();
        let shard = Shard::new(self.id, self.hub, self.crossing, self.seed, Machine::Real(driver.clone()));
        _ = self.ready.send(Ok(()));
        drop(self.ready);
        #[allow(clippy::disallowed_methods, reason = "the shard has not begun: it waits until all others can")]
        let going = self.going.recv();
        if going.is_err() {
            // Another shard could not start.
            return;
        }
        let lived = catch_unwind(AssertUnwindSafe(|| {
            shard.enter(|| {
                let served = catch_unwind(AssertUnwindSafe(|| {
                    if let Some(first) = first {
                        first();
                    }
                    Loop::new(&shard, &driver).run();
                }));
                if let Err(payload) = served {
                    shard.inbox.running_since_us.store(0, Ordering::Relaxed);
                    stop_or_resume(payload);
                }
                shard.end(&driver);
            });
        }));
        if let Err(payload) = lived {
            hub.phase.panic();
            hub.wake_all();
            // After a panic, the shard's state cannot be dropped in a defined order. It is leaked
            // until the process ends.
            std::mem::forget(shard);
            resume_unwind(payload);
        }
    }
}

/// The private state of the main loop.
struct Loop<'a> {
    shard: &'a Rc<Shard>,
    driver: &'a Rc<Driver>,
    spins: SpinHistory,
    trimmed_ns: u64,
}

impl<'a> Loop<'a> {
    fn new(shard: &'a Rc<Shard>, driver: &'a Rc<Driver>) -> Self {
        Loop { shard, driver, spins: SpinHistory::default(), trimmed_ns: shard.now_ns() }
    }

    fn run(&mut self) {
        let shard = self.shard;
        while !shard.hub.phase.is_stopping() {
            shard.stats.turns.add(1);
            shard.take_inbox();
            shard.crossing.serve_all(shard);
            shard.take_outsiders();
            shard.fire_timers();
            self.run_tasks();
            shard.crossing.flush(shard);
            if self.has_work() {
                self.driver.poll_if_due(shard.now_ns());
            } else {
                self.idle();
            }
        }
    }

    fn has_work(&self) -> bool {
        self.shard.queues.borrow().ready() > 0 || self.has_news()
    }

    fn has_news(&self) -> bool {
        !self.shard.inbox.is_empty()
            || self.shard.crossing.has_news(self.shard)
            || self.shard.crossing.is_dirty()
            || self.shard.hub.phase.is_stopping()
    }

    fn run_tasks(&self) {
        let shard = self.shard;
        let begun = shard.now_ns();
        shard.cpu_mark.refresh(begun);
        let (mut now, mut background, mut dirty_since) = (begun, 0, None);
        loop {
            let Some((class, runnable)) = shard.queues.borrow_mut().pick() else { return };
            let quota = if class.is_background() { BACKGROUND_NS - background } else { QUOTA_NS - (now - begun) };
            let after = shard.run_task(class, runnable, now, now + quota);
            if class.is_background() {
                background += after - now;
            }
            now = after;
            if shard.crossing.is_dirty() && now - *dirty_since.get_or_insert(now) > NOTIFY_DELAY_NS {
                shard.crossing.flush(shard);
                dirty_since = None;
            }
            if background >= BACKGROUND_NS || now - begun >= QUOTA_NS {
                return;
            }
        }
    }

    /// Called when no work is ready. Polls the queues for a while if that was successful recently,
    /// then sleeps.
    fn idle(&mut self) {
        if self.shard.hub.spin_max_ns > 0 && self.spins.should_spin() && self.poll_before_sleep() {
            return;
        }
        let parked = self.shard.now_ns();
        if !self.park() {
            return;
        }
        let awake = self.shard.now_ns();
        self.shard.stats.park_ns.add(awake - parked);
        self.spins.on_sleep(awake - parked);
        self.trim(awake);
    }

    /// Polls for events and records the result. Returns true if the shard has work.
    fn poll_before_sleep(&mut self) -> bool {
        // An operation that completes when it is submitted, as most sends do, would have ended a
        // sleep at once. Such a completion does not count as a hit.
        self.driver.poll_if_due(self.shard.now_ns());
        if self.shard.queues.borrow().ready() > 0 {
            return true;
        }
        let is_hit = self.spin();
        if is_hit {
            self.shard.stats.spin_hits.add(1);
            self.spins.on_hit();
        } else {
            self.shard.stats.spin_misses.add(1);
            self.spins.on_miss();
        }
        is_hit
    }

    /// Returns true if an event arrived.
    fn spin(&self) -> bool {
        let begun = self.shard.now_ns();
        let due = self.shard.timers.borrow().next_ns().unwrap_or(u64::MAX);
        let upto = due.min(begun + self.shard.hub.spin_max_ns);
        let mut now = begun;
        while now < upto {
            self.driver.poll_if_due(now);
            if self.shard.queues.borrow().ready() > 0 {
                return true;
            }
            for _ in 0..LOOKS_PER_CLOCK {
                if self.has_news() {
                    return true;
                }
                std::hint::spin_loop();
            }
            now = self.shard.now_ns();
        }
        false
    }

    /// Sleeps in the driver. Returns false if new work made that unnecessary.
    fn park(&self) -> bool {
        let parked = &self.shard.inbox.parked;
        parked.store(true, Ordering::Relaxed);
        // Pairs with the fence in `Inbox::wake_if_parked`.
        fence(Ordering::SeqCst);
        let needed = !self.has_news();
        if needed {
            self.shard.stats.parks.add(1);
            self.driver.poll(self.sleep_max());
        }
        parked.store(false, Ordering::Relaxed);
        needed
    }

    /// Returns the time until the next timer or, while unused buffers are kept, until the next
    /// trim.
    fn sleep_max(&self) -> Option<Duration> {
        let due = self.shard.timers.borrow().next_ns();
        let trim = (self.shard.slab.kept_bytes() > 0).then_some(self.trimmed_ns + TRIM_PERIOD_NS);
        let next = due.into_iter().chain(trim).min()?;
        Some(Duration::from_nanos(next.saturating_sub(self.shard.now_ns())))
    }

    /// Returns unused buffers to the operating system every [`TRIM_PERIOD_NS`]. Only a shard that
    /// sleeps has time for this.
    fn trim(&mut self, now: u64) {
        if now - self.trimmed_ns >= TRIM_PERIOD_NS {
            self.trimmed_ns = now;
            // A load needs the free pages of the allocator again at once.
            let is_busy = self.shard.slab.is_busy();
            self.shard.slab.trim();
            if !is_busy {
                (self.shard.hub.config.trim_allocator)();
            }
        }
    }
}

impl Shard {
    pub(crate) fn take_inbox(&self) {
        while let Some(inbound) = self.inbox.pop() {
            match inbound {
                HubMessage::Wake(class, runnable) => self.queues.borrow_mut().push(class, runnable),
                HubMessage::Home(value) => value.arrive(),
            }
        }
    }

    #[inline]
    pub(crate) fn take_outsiders(self: &Rc<Self>) {
        // The queue is usually empty, which `is_empty` finds out without the fence of `pop`.
        if !self.inbox.outside.is_empty() {
            self.run_outside_jobs();
        }
    }

    #[cold]
    fn run_outside_jobs(self: &Rc<Self>) {
        for _ in 0..OUTSIDE_PER_TURN {
            let Some(job) = self.inbox.outside.pop() else { return };
            self.run_called(Lane::Admin.class(), self.now_ns(), || job(self));
        }
    }

    pub(crate) fn fire_timers(&self) {
        if self.timers.borrow().is_empty() {
            return;
        }
        let due = self.timers.borrow_mut().take_due(self.now_ns());
        for waker in due {
            waker.wake();
        }
    }

    /// Polls a task once. Returns the time after it.
    pub(crate) fn run_task(&self, class: TaskClass, runnable: Runnable, now: u64, slice_end: u64) -> u64 {
        let after = self.run_monitored(class, now, slice_end, || _ = runnable.run());
        self.queues.borrow_mut().charge(class, after - now);
        self.stats.polls[class as usize].add(1);
        after
    }

    /// Runs the inline part of a call from another shard or thread. Returns the time after it.
    pub(crate) fn run_called(&self, class: TaskClass, now: u64, body: impl FnOnce()) -> u64 {
        let slice = if class.is_background() { BACKGROUND_NS } else { QUOTA_NS };
        let after = self.run_monitored(class, now, now + slice, body);
        self.queues.borrow_mut().charge_unpicked(class, after - now);
        after
    }

    /// Runs `body` while the watchdog monitors it. Returns the time after it.
    fn run_monitored(&self, class: TaskClass, now: u64, slice_end: u64, body: impl FnOnce()) -> u64 {
        self.slice_end_ns.set(slice_end);
        self.inbox.running_since_us.store(((now / 1000) as u32).max(1), Ordering::Relaxed);
        body();
        let after = self.now_ns();
        self.inbox.running_since_us.store(0, Ordering::Relaxed);
        let ran = after - now;
        self.stats.run_ns[class as usize].add(ran);
        if u128::from(ran) > self.hub.config.stall.as_nanos() {
            self.note_stall(class, ran, after);
        }
        after
    }

    /// Counts and logs a task or call that exceeded the stall limit. It took `ran_ns` and ended at
    /// `now_ns`.
    #[cold]
    fn note_stall(&self, class: TaskClass, ran_ns: u64, now_ns: u64) {
        // A simulated clock does not follow the CPU time of the thread.
        let cpu_ns = if self.is_simulated() { ran_ns } else { self.cpu_mark.read(now_ns).min(ran_ns) };
        let (class, ms, cpu_ms) = (class.name(), ran_ns / 1_000_000, cpu_ns / 1_000_000);
        if u128::from(cpu_ns) > self.hub.config.stall.as_nanos() {
            self.stats.stalls.add(1);
            self.stats.stall_worst_ns.set(self.stats.stall_worst_ns.get().max(cpu_ns));
            tracing::warn!(shard = self.id.0, class, ms, cpu_ms, "a task kept the shard busy");
        } else {
            self.stats.pauses.add(1);
            self.stats.pause_worst_ns.set(self.stats.pause_worst_ns.get().max(ran_ns - cpu_ns));
            tracing::debug!(
                shard = self.id.0,
                class,
                ms,
                cpu_ms,
                "the system did not run the shard, or a task waited in a system call"
            );
        }
    }

    /// Drops all unfinished tasks of this shard.
    pub(crate) fn drop_tasks(&self) {
        // Dropping a task may wake, spawn or cancel other tasks. The next iteration drops those.
        while self.tasks.live() > 0 {
            for waker in self.tasks.wakers() {
                // This schedules all tasks, including those whose handle was dropped.
                waker.wake();
            }
            self.take_inbox();
            let ready = self.queues.borrow_mut().take_all();
            // Dropping a runnable cancels its task and drops the task's future.
            drop(ready);
        }
        let ready = self.queues.borrow_mut().take_all();
        drop(ready);
    }

    /// Drops this shard's instances of all services, in the reverse of the order in which they were
    /// started.
    pub(crate) fn drop_services(&self) {
        let services = std::mem::take(&mut *self.services.borrow_mut());
        for service in services.into_iter().rev() {
            drop(service);
        }
    }

    /// Shuts the shard down. See `hub::Phase` for the steps.
    fn end(self: &Rc<Self>, driver: &Rc<Driver>) {
        self.hub.wake_all();
        self.drop_tasks();
        self.drop_services();
        while self.inbox.outside.pop().is_some() {}
        self.meet_the_others(driver);
        // This is also necessary if another shard has panicked, because the kernel may still use
        // buffers that are about to be freed.
        driver.land();
        self.inbox.closed.store(true, Ordering::Release);
        self.take_inbox();
    }

    /// Passes all shutdown barriers together with the other shards, unless one of them has
    /// panicked.
    fn meet_the_others(self: &Rc<Self>, driver: &Rc<Driver>) {
        for barrier in 0..BARRIERS {
            self.exchange_values();
            self.hub.phase.arrive(barrier);
            while !self.hub.phase.all_arrived(barrier, self.hub.shards()) {
                if self.hub.phase.has_panicked() {
                    return;
                }
                self.exchange_values();
                driver.poll(Some(Duration::from_micros(200)));
            }
            self.exchange_values();
        }
    }

    /// Returns values that belong to other shards, and receives those that belong to this one.
    fn exchange_values(self: &Rc<Self>) {
        loop {
            self.take_inbox();
            let mut any = self.crossing.drain_without_serving(self);
            self.crossing.flush(self);
            // Returned values may have woken tasks of a service that was still referenced. These
            // tasks are dropped too.
            self.drop_tasks();
            any |= !self.inbox.is_empty();
            while self.inbox.outside.pop().is_some() {}
            if !any {
                return;
            }
        }
    }
}
