//! The small thread pool for blocking operations: names and sizes of files, DNS, and all file I/O
//! if io_uring is not available.
//!
//! Threads are started on demand, up to a limit for the whole process, and end after they were idle
//! for a while. The pool has two unbounded queues, because a shard must never wait for a free
//! place. The callers limit the number of jobs. Jobs that producers and replication wait for are
//! served first, and one thread never runs any other job. A flush of the journal therefore never
//! waits behind reads of a compaction.
//!
//! Invariant: a shard takes no lock in this module. It adds a job to a queue and wakes one idle
//! thread. This is always the idle thread with the lowest number, so that the others stay idle and
//! end. The threads of the pool decide among themselves which thread takes which job.

use crate::process::containment::Containment;
use crate::process::failure::{Fatal, FatalPayload};
use crate::reactor::thread::{BACKGROUND_NICENESS, start_thread_on};
use crossbeam_queue::SegQueue;
use rustix::event::{EventfdFlags, PollFd, PollFlags, Timespec, eventfd, poll};
use rustix::thread::CpuSet;
use std::io;
use std::os::fd::OwnedFd;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering::SeqCst};
#[allow(clippy::disallowed_types, reason = "the pool's threads are no shards, and a shard never holds the lock")]
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

/// A thread ends after it was idle for this long.
const IDLE_MAX: Duration = Duration::from_secs(10);

type Job = Box<dyn FnOnce() + Send>;

#[allow(clippy::disallowed_types, reason = "see above")]
pub(crate) struct Pool {
    urgent: SegQueue<Job>,
    usual: SegQueue<Job>,
    /// One eventfd per possible thread, used to wake the thread. The value of its counter has no
    /// meaning: a thread that is woken checks the queues.
    eventfds: Vec<OwnedFd>,
    /// One bit for each running thread.
    threads: AtomicU64,
    /// One bit for each thread that waits for its eventfd, or is about to. Any thread that clears a
    /// bit must then write to the corresponding eventfd.
    idle: AtomicU64,
    /// Whether threads end as soon as they find no job.
    is_closed: AtomicBool,
    running: Mutex<RunningJobs>,
    rest: Condvar,
    /// Number of threads that may run jobs of the urgency `Usual`. The pool has one more thread.
    threads_max: usize,
    idle_max: Duration,
    cpus: Option<CpuSet>,
    /// The nice value of the threads, if it differs from that of the shards.
    niceness: Option<i32>,
}

/// The urgency of a job.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Urgency {
    /// A producer or a replica waits for the job.
    Urgent,
    /// All other jobs.
    Usual,
}

/// The number of running jobs.
#[derive(Default)]
struct RunningJobs {
    all: usize,
    /// Number of running jobs of the urgency `Usual`.
    usual: usize,
}

impl Pool {
    /// Creates a pool without threads.
    ///
    /// # Errors
    /// Returns the error of the operating system if an eventfd cannot be created.
    ///
    /// # Panics
    /// Panics if `threads_max` is 64 or more, because each thread needs a bit in a word.
    pub(crate) fn new(threads_max: usize, cpus: Option<CpuSet>) -> io::Result<Arc<Pool>> {
        Pool::with_patience(threads_max, cpus, IDLE_MAX).map(Arc::new)
    }

    /// Like [`Pool::new`], with threads that give way to a shard on the same CPU.
    pub(crate) fn background(threads_max: usize, cpus: Option<CpuSet>) -> io::Result<Arc<Pool>> {
        let niceness = rustix::process::getpriority_process(None).ok().map(|own| own + BACKGROUND_NICENESS);
        Ok(Arc::new(Pool { niceness, ..Pool::with_patience(threads_max, cpus, IDLE_MAX)? }))
    }

    #[allow(clippy::disallowed_types, reason = "see above")]
    fn with_patience(threads_max: usize, cpus: Option<CpuSet>, idle_max: Duration) -> io::Result<Pool> {
        let threads_max = threads_max.max(1);
        assert!(threads_max < u64::BITS as usize, "a pool has fewer than 64 threads, not {threads_max}");
        let new_eventfd = |_| eventfd(0, EventfdFlags::NONBLOCK | EventfdFlags::CLOEXEC).map_err(io::Error::from);
        Ok(Pool {
            urgent: SegQueue::new(),
            usual: SegQueue::new(),
            eventfds: (0..=threads_max).map(new_eventfd).collect::<io::Result<_>>()?,
            threads: AtomicU64::new(0),
            idle: AtomicU64::new(0),
            is_closed: AtomicBool::new(false),
            running: Mutex::default(),
            rest: Condvar::new(),
            threads_max,
            idle_max,
            cpus,
            niceness: None,
        })
    }

    pub(super) fn run(self: &Arc<Self>, urgency: Urgency, job: Job) {
        match urgency {
            Urgency::Urgent => self.urgent.push(job),
            Urgency::Usual => self.usual.push(job),
        }
        self.call();
    }

    /// Makes one thread check the queues.
    ///
    /// A thread marks itself as idle before its last check of the queues. The caller adds its job
    /// to a queue before it calls this function. So either the thread sees the job, or this
    /// function sees the idle thread.
    fn call(self: &Arc<Self>) {
        if let Ok(idle) =
            self.idle.try_update(SeqCst, SeqCst, |idle| (idle != 0).then(|| idle & !idle.isolate_lowest_one()))
        {
            // The write fails only if the counter has reached its maximum. The thread is then
            // already notified.
            _ = rustix::io::write(&self.eventfds[idle.trailing_zeros() as usize], &1u64.to_ne_bytes());
            return;
        }
        let unused = |threads: u64| (!threads).isolate_lowest_one();
        let one_more = |threads: u64| {
            ((unused(threads).trailing_zeros() as usize) < self.eventfds.len()).then_some(threads | unused(threads))
        };
        let Ok(threads) = self.threads.try_update(SeqCst, SeqCst, one_more) else {
            // All threads are busy. They check the queues again after their current jobs.
            return;
        };
        let (pool, place) = (self.clone(), unused(threads).trailing_zeros() as usize);
        if let Err(error) = start_thread_on(self.cpus, "blocking", move || pool.work(place)) {
            let others = self.threads.fetch_and(!(1 << place), SeqCst) & !(1 << place);
            if others == 0 && Containment::current().is_some() {
                tracing::error!(%error, "no thread can be started for blocking work");
                std::panic::resume_unwind(Box::new(FatalPayload(Fatal::System)));
            }
            assert!(others != 0, "no thread can be started for blocking work: {error}");
        }
    }

    /// Blocks until all jobs are done. No jobs may be added after this call.
    pub(crate) fn wait_idle(&self) {
        let mut running = self.lock();
        while running.all > 0 || !self.urgent.is_empty() || !self.usual.is_empty() {
            running = self.rest.wait(running).unwrap_or_else(PoisonError::into_inner);
        }
    }

    /// Lets all threads end once the queues are empty.
    pub(crate) fn close(&self) {
        self.is_closed.store(true, SeqCst);
        for eventfd in &self.eventfds {
            // As in `call`, the write fails only if the thread is already notified.
            _ = rustix::io::write(eventfd, &1u64.to_ne_bytes());
        }
    }

    fn work(self: &Arc<Self>, place: usize) {
        if let Some(niceness) = self.niceness {
            // A sandbox may forbid the call. The thread then has the priority of the shards.
            _ = rustix::process::setpriority_process(None, niceness);
        }
        let me = 1u64 << place;
        loop {
            while let Some(job) = self.take() {
                self.perform(job);
            }
            self.idle.fetch_or(me, SeqCst);
            let last_look = self.take();
            let heard = last_look.is_some() || self.listen(place);
            // If the bit is already cleared, another thread has written to this eventfd or is about
            // to, even if `listen` timed out.
            let called = self.idle.fetch_and(!me, SeqCst) & me == 0;
            if let Some(job) = last_look {
                self.perform(job);
            } else if !heard && !called {
                self.threads.fetch_and(!me, SeqCst);
                // A job that arrived in the meantime may have relied on this thread.
                if self.is_startable(&self.lock()) {
                    self.call();
                }
                return;
            }
        }
    }

    /// Removes and returns the next job that may start now.
    fn take(&self) -> Option<(Urgency, Job)> {
        let mut running = self.lock();
        let taken = match self.urgent.pop() {
            Some(job) => (Urgency::Urgent, job),
            None if running.usual < self.threads_max => (Urgency::Usual, self.usual.pop()?),
            None => return None,
        };
        running.all += 1;
        running.usual += usize::from(taken.0 == Urgency::Usual);
        Some(taken)
    }

    fn perform(self: &Arc<Self>, (urgency, job): (Urgency, Job)) {
        // If two threads were woken for two jobs, a single thread may have taken the first job and
        // the notification of the second.
        let more = self.is_startable(&self.lock());
        if more {
            self.call();
        }
        job();
        self.end(urgency);
    }

    fn end(&self, urgency: Urgency) {
        let mut running = self.lock();
        running.all -= 1;
        running.usual -= usize::from(urgency == Urgency::Usual);
        if running.all == 0 {
            self.rest.notify_all();
        }
    }

    fn is_startable(&self, running: &RunningJobs) -> bool {
        !self.urgent.is_empty() || (!self.usual.is_empty() && running.usual < self.threads_max)
    }

    /// Waits until this thread is woken. Returns false if the wait timed out, or if the pool is
    /// closed.
    fn listen(&self, place: usize) -> bool {
        if self.is_closed.load(SeqCst) {
            return false;
        }
        let eventfd = &self.eventfds[place];
        let (seconds, nanos) = (self.idle_max.as_secs(), self.idle_max.subsec_nanos());
        let timeout = Timespec { tv_sec: seconds as i64, tv_nsec: nanos.into() };
        let heard = poll(&mut [PollFd::new(eventfd, PollFlags::IN)], Some(&timeout)) != Ok(0);
        // Resets the eventfd, which only this thread reads. The read finds no value if the wait
        // timed out or was interrupted. Both are harmless, because the thread checks the queues or
        // ends.
        _ = rustix::io::read(eventfd, &mut [0; 8]);
        heard
    }

    #[allow(clippy::disallowed_types, reason = "see above")]
    fn lock(&self) -> MutexGuard<'_, RunningJobs> {
        // No job runs while the lock is held, so the data is consistent even if the lock is
        // poisoned.
        self.running.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
#[allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "the pool from outside of a machine")]
mod tests {
    use super::*;
    use std::sync::Barrier;
    use std::sync::atomic::AtomicUsize;
    use std::time::Instant;

    /// Calls `meanwhile` repeatedly until `so` returns true.
    fn until(so: impl Fn() -> bool, meanwhile: impl Fn()) {
        let deadline = Instant::now() + Duration::from_secs(30);
        while !so() {
            assert!(Instant::now() < deadline, "it does not come about");
            meanwhile();
        }
    }

    #[test]
    fn idle_threads_end() {
        const THREADS: usize = 8;
        let patience = Duration::from_millis(200);
        let pool = Pool::with_patience(THREADS, None, patience).map(Arc::new).expect("eventfds can be created");
        let threads = || pool.threads.load(SeqCst).count_ones() as usize;
        assert_eq!(threads(), 0, "none before there is work");
        for _ in 0..2 {
            // Each job blocks its thread until all threads have a job.
            let all_run = Arc::new(Barrier::new(THREADS));
            for _ in 0..THREADS {
                let all_run = all_run.clone();
                pool.run(Urgency::Usual, Box::new(move || _ = all_run.wait()));
            }
            pool.wait_idle();
            // This is work for a single thread, at intervals much shorter than the idle limit. All
            // other threads must end.
            let done = Arc::new(AtomicUsize::new(0));
            let one_job = || {
                let (before, counter) = (done.load(SeqCst), done.clone());
                pool.run(Urgency::Usual, Box::new(move || _ = counter.fetch_add(1, SeqCst)));
                until(|| done.load(SeqCst) > before, std::thread::yield_now);
                std::thread::sleep(patience / 20);
            };
            until(|| threads() <= 1, one_job);
            until(|| threads() == 0, || std::thread::sleep(patience / 10));
        }
    }
}
