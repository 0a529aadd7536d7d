//! Pins each shard to a CPU while the process has its CPUs for itself.
//!
//! A pinned shard keeps its caches, and never waits for another shard's CPU. But it must wait
//! whenever another process runs on its CPU, even if the next CPU is idle. With
//! [`Pinning::Auto`], the watchdog's thread therefore measures the load of other processes, and
//! leaves the shards to the kernel while there is such load (docs/adr, 0042).

mod sharing;
pub(crate) mod state;

use crate::calls::hub::{Hub, Inbox};
use crate::config::Pinning;
use crate::reactor::shard::Shard;
use crate::time::kernel::{monotonic_ns, process_cpu_ns};
use rustix::thread::{CpuSet, Pid};
use sharing::{CpuUsage, Sharing, ticks_without_process};
use std::sync::atomic::Ordering;

pub use state::PinState;

/// Nanoseconds per clock tick of `/proc/stat`. Linux reports 100 ticks per second on all supported
/// architectures.
const TICK_NS: u64 = 10_000_000;

/// Returns whether the shards are pinned now, and why.
///
/// # Panics
/// Panics outside a shard.
pub fn pin_state() -> PinState {
    Shard::with(|shard| shard.hub.pin_state.get())
}

/// The CPUs of the process when the runtime starts.
pub(crate) struct Cpus {
    /// Ids of the CPUs that this process may use, in ascending order.
    pub(crate) ids: Vec<usize>,
    /// The CPUs in `ids` as a set, if the operating system reports them.
    pub(crate) set: Option<CpuSet>,
    /// Number of CPUs that the process may use at the same time, given a cgroup quota.
    pub(crate) usable: usize,
}

impl Cpus {
    pub(crate) fn of_process() -> Cpus {
        let usable = crate::process::cgroup::cpus();
        let set = rustix::thread::sched_getaffinity(None).ok();
        let ids = match &set {
            Some(set) => (0..CpuSet::MAX_CPU).filter(|cpu| set.is_set(*cpu)).collect(),
            None => (0..usable).collect(),
        };
        Cpus { ids, set, usable }
    }

    /// Returns true if a cgroup quota allows less than all CPUs.
    pub(crate) fn has_quota(&self) -> bool {
        self.usable < self.ids.len()
    }

    /// Returns the state in which `shards` shards start.
    ///
    /// Fewer shards than CPUs indicate that other processes use the machine. If several brokers
    /// were each pinned to the first CPUs, they would share those while the other CPUs stay idle.
    pub(crate) fn first_state(&self, pinning: Pinning, shards: u16) -> PinState {
        match pinning {
            Pinning::Never => PinState::Never,
            _ if self.has_quota() => PinState::Quota,
            _ if usize::from(shards) != self.ids.len() => PinState::NotOnePerCpu,
            Pinning::Always => PinState::Always,
            Pinning::Auto => PinState::OwnCpus,
        }
    }
}

/// Returns the set that contains only `cpu`.
pub(crate) fn only(cpu: usize) -> CpuSet {
    let mut set = CpuSet::new();
    set.set(cpu);
    set
}

/// Follows the load of other processes, and pins or releases the shards.
pub(crate) struct Pinner {
    ids: Vec<usize>,
    all: CpuSet,
    usage: CpuUsage,
    sharing: Sharing,
}

impl Pinner {
    /// Returns `None` if the state of the shards never changes.
    pub(crate) fn new(hub: &Hub, Cpus { ids, set, .. }: Cpus) -> Option<Pinner> {
        if let (PinState::Refused, Some(all)) = (hub.pin_state.get(), set) {
            release(hub, &all);
        }
        let all = set.filter(|_| hub.pin_state.get() == PinState::OwnCpus && ids.len() > 1)?;
        let Some(usage) = usage(&ids) else {
            tracing::warn!("/proc/stat does not show the load of the CPUs, so the shards stay pinned");
            return None;
        };
        Some(Pinner { ids, all, usage, sharing: Sharing::OWN })
    }

    /// Takes a sample and acts on it. Called once per second, on a thread that is not pinned.
    pub(crate) fn sample(&mut self, hub: &Hub) {
        // The ids of threads that have ended may belong to other threads.
        if hub.phase.is_stopping() || !matches!(hub.pin_state.get(), PinState::OwnCpus | PinState::SharedCpus) {
            return;
        }
        // An operator or a container runtime may have changed the CPUs of the process.
        if let Some(changed) = rustix::thread::sched_getaffinity(None).ok().filter(|now| *now != self.all) {
            release(hub, &changed);
            hub.pin_state.set(PinState::NotOnePerCpu);
            return tracing::info!("the CPUs of the process have changed, so the shards are no longer pinned");
        }
        let Some(usage) = usage(&self.ids) else { return };
        let external = usage.external_since(std::mem::replace(&mut self.usage, usage));
        self.follow(hub, external);
    }

    /// Acts on a sample of the external load, in thousandths.
    fn follow(&mut self, hub: &Hub, external: u64) {
        let was_shared = self.sharing.is_shared();
        self.sharing = self.sharing.after(external);
        if self.sharing.is_shared() != was_shared {
            let state = self.apply(hub);
            hub.pin_state.set(state);
            tracing::info!(external_load_percent = external / 10, "the shards are now {state}");
        }
    }

    /// Sets the CPUs of all shards, and returns the new state.
    fn apply(&self, hub: &Hub) -> PinState {
        let is_shared = self.sharing.is_shared();
        if !is_shared && hub.inboxes.iter().zip(&self.ids).all(|(inbox, cpu)| set_cpus(inbox, &only(*cpu))) {
            return PinState::OwnCpus;
        }
        release(hub, &self.all);
        if is_shared { PinState::SharedCpus } else { PinState::Refused }
    }
}

/// Lets every shard run on `all` CPUs.
fn release(hub: &Hub, all: &CpuSet) {
    hub.inboxes.iter().for_each(|inbox| _ = set_cpus(inbox, all));
}

/// Sets the CPUs of one shard. Logs a refusal, and returns false then.
fn set_cpus(inbox: &Inbox, cpus: &CpuSet) -> bool {
    let set = rustix::thread::sched_setaffinity(Pid::from_raw(inbox.thread.load(Ordering::Relaxed)), cpus);
    set.inspect_err(|error| tracing::warn!(shard = inbox.id.0, %error, "cannot change the CPUs of the shard")).is_ok()
}

/// Returns the use of `cpus` so far, or `None` if the kernel does not report it.
fn usage(cpus: &[usize]) -> Option<CpuUsage> {
    #[allow(clippy::disallowed_methods, reason = "counters of the kernel, read on a thread that is no shard")]
    let stat = std::fs::read_to_string("/proc/stat").ok()?;
    let not_external_ns = ticks_without_process(&stat, cpus)? * TICK_NS + process_cpu_ns();
    Some(CpuUsage { total_ns: monotonic_ns() * cpus.len() as u64, not_external_ns })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::RuntimeConfig;
    use crate::fs::space::SpaceLimit;

    #[test]
    fn shards_start_pinned_only_if_they_fill_the_cpus() {
        let state = |pinning, shards, usable| Cpus { ids: vec![2, 3], set: None, usable }.first_state(pinning, shards);
        assert_eq!(state(Pinning::Auto, 2, 2), PinState::OwnCpus);
        assert_eq!(state(Pinning::Always, 2, 2), PinState::Always);
        assert_eq!(state(Pinning::Never, 2, 2), PinState::Never);
        assert_eq!(state(Pinning::Auto, 1, 2), PinState::NotOnePerCpu);
        assert_eq!(state(Pinning::Always, 3, 2), PinState::NotOnePerCpu);
        assert_eq!(state(Pinning::Always, 2, 1), PinState::Quota);
    }

    /// Runs `case` with a pinner for one pinned thread, and with a function that returns the CPUs
    /// of this thread.
    fn with_pinned_thread(case: impl FnOnce(&Hub, Pinner, &dyn Fn() -> CpuSet)) {
        let Cpus { ids, set, .. } = Cpus::of_process();
        let hub = Hub::new(RuntimeConfig::small(), 1, 0, SpaceLimit::unlimited(), set).unwrap();
        let (stop, stopped) = std::sync::mpsc::channel::<()>();
        let (tell, told) = std::sync::mpsc::channel();
        let shard = crate::reactor::thread::start_thread_on(Some(only(ids[0])), "shard", move || {
            tell.send(rustix::thread::gettid()).unwrap();
            stopped.iter().count()
        });
        let thread = told.iter().next().unwrap();
        hub.inboxes[0].thread.store(thread.as_raw_nonzero().get(), Ordering::Relaxed);
        hub.pin_state.set(PinState::OwnCpus);
        let pinner = Pinner { usage: usage(&ids).unwrap(), ids, all: set.unwrap(), sharing: Sharing::OWN };
        case(&hub, pinner, &|| rustix::thread::sched_getaffinity(Some(thread)).unwrap());
        drop(stop);
        shard.unwrap().join().unwrap();
    }

    #[test]
    fn a_thread_is_released_and_pinned_again() {
        with_pinned_thread(|hub, mut pinner, cpus_now| {
            let (all, first) = (pinner.all, only(pinner.ids[0]));
            for (external, state, cpus) in [(500, PinState::SharedCpus, all), (0, PinState::OwnCpus, first)] {
                (0..100).for_each(|_| pinner.follow(hub, external));
                assert_eq!((hub.pin_state.get(), cpus_now()), (state, cpus));
            }
        });
    }

    #[test]
    fn a_thread_stays_released_if_its_cpu_is_refused() {
        with_pinned_thread(|hub, mut pinner, cpus_now| {
            pinner.ids = vec![CpuSet::MAX_CPU - 1];
            [500, 0].into_iter().flat_map(|external| [external; 100]).for_each(|external| pinner.follow(hub, external));
            assert_eq!((hub.pin_state.get(), cpus_now()), (PinState::Refused, pinner.all));
        });
    }

    #[test]
    fn a_thread_gets_the_new_cpus_when_those_of_the_process_change() {
        with_pinned_thread(|hub, mut pinner, cpus_now| {
            let remaining = pinner.all;
            pinner.all.set(CpuSet::MAX_CPU - 1);
            pinner.sample(hub);
            assert_eq!((hub.pin_state.get(), cpus_now()), (PinState::NotOnePerCpu, remaining));
        });
    }
}
