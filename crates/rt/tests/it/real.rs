//! Tests on the real machine: threads, sockets, files, signals and the CPU.

use super::{Dir, both, on_machine};
use ailurus_model::ShardId;
use ailurus_rt as rt;
use rt::{
    CallRefused, DmaBuf, File, Foreign, IoClass, Lane, OpenOptions, Outside, RuntimeConfig, Sharded, StopRequest,
    TaskClass,
};
use std::cell::Cell;
use std::rc::Rc;
use std::time::Duration;

#[test]
fn run_returns_the_result_of_main() {
    assert_eq!(on_machine(|| async { (rt::this_shard(), rt::shard_count()) }), (ShardId(0), 2));
}

#[test]
fn services_live_on_their_shard_and_are_called_across() {
    let answers = on_machine(|| async {
        let counters = Sharded::start(|id| Cell::new(u32::from(id.0) * 100)).await;
        let bump = |counter: &std::rc::Rc<Cell<u32>>| {
            counter.set(counter.get() + 1);
            (rt::this_shard(), counter.get())
        };
        for id in [0, 1] {
            counters.on(ShardId(id), Lane::Kafka, bump).await;
        }
        let answers = counters.map(Lane::Admin, bump).await;
        let late = counters.on_async(ShardId(1), Lane::Raft, |counter| async move {
            rt::sleep(Duration::from_millis(1)).await;
            counter.get()
        });
        let late = late.await;
        counters.stop().await;
        (answers, late)
    });
    assert_eq!(answers, (vec![(ShardId(0), 2), (ShardId(1), 102)], 102));
}

#[test]
fn a_file_is_written_read_and_flushed() {
    for direct in [false, true] {
        let dir = Dir::new(&format!("file-{direct}"));
        let path = dir.file("data");
        on_machine(move || write_and_read(path, direct));
    }
}

/// Writes, flushes, reads and truncates a file.
pub(crate) async fn write_and_read(path: std::path::PathBuf, direct: bool) {
    let options = OpenOptions { direct, create: true, write: true, ..OpenOptions::default() };
    let file = File::open(&path, options).await.expect("opens");
    file.allocate(0, 1 << 20).await.expect("space");
    assert_eq!(file.len().await.expect("a size"), 1 << 20);
    let mut buf = DmaBuf::new(64 << 10);
    for at in 0..buf.capacity() {
        buf.extend_from_slice(&[(at % 253) as u8]);
    }
    let (written, buf) = file.write_at(IoClass::Produce, 8192, buf).await;
    written.expect("written");
    file.sync_data(IoClass::Produce).await.expect("flushed");
    let (read, back) = file.read_at(IoClass::Background, 8192, DmaBuf::new(64 << 10)).await;
    assert_eq!(read.expect("read"), 64 << 10);
    assert_eq!(back[..], buf[..]);
    let (read, back) = file.read_at(IoClass::Fetch, (1 << 20) - 4096, DmaBuf::new(64 << 10)).await;
    assert_eq!((read.expect("read"), back.len()), (4096, 4096), "up to the end of the file");
    if file.is_direct() {
        let (refused, _) = file.write_at(IoClass::Produce, 1, DmaBuf::from_slice(&[1; 100])).await;
        assert_eq!(refused.expect_err("not aligned").kind(), std::io::ErrorKind::InvalidInput);
    } else {
        file.write_at(IoClass::Raft, 3, DmaBuf::from_slice(b"hello world")).await.0.expect("written");
        let (_, back) = file.read_at(IoClass::Fetch, 0, DmaBuf::new(14)).await;
        assert_eq!(&back[3..14], b"hello world");
    }
    file.set_len(10).await.expect("cut");
    assert_eq!(file.len().await.expect("a size"), 10);
    file.close().await.expect("closed");
    let stats = rt::stats();
    assert_eq!(stats.disk(IoClass::Produce).flushes, 1);
    assert_eq!(stats.disk(IoClass::Background).read_bytes, 64 << 10);
}

#[test]
fn ten_thousand_parked_fetches_are_woken_by_one_produce() {
    on_machine(|| super::park_and_wake(10_000));
}

/// A value that counts its drop on the shard on which it is dropped.
struct Mortal(Rc<()>, Sharded<Cell<u32>>);

impl Drop for Mortal {
    fn drop(&mut self) {
        self.1.local().set(self.1.local().get() + 1);
        assert_eq!(Rc::strong_count(&self.0), 1);
    }
}

#[test]
fn foreign_values_and_buffers_return_to_their_shard() {
    on_machine(|| async {
        let deaths = Sharded::start(|_| Cell::new(0)).await;
        let foreign = Foreign::new(Mortal(Rc::new(()), deaths));
        let kept = rt::stats().slab_kept_now;
        let bytes = DmaBuf::from_slice(&[9; 10_000]).freeze();
        let slice = bytes.slice(5000..);
        drop(bytes);
        deaths
            .on(ShardId(1), Lane::Kafka, move |_| {
                drop(foreign);
                assert_eq!(slice[..], [9; 5000]);
            })
            .await;
        // Both values were dropped on shard 1. They return to this shard together with the answers
        // of shard 1.
        while rt::stats().slab_kept_now == kept || deaths.local().get() == 0 {
            rt::yield_now().await;
        }
        assert_eq!(deaths.map(Lane::Admin, |deaths| deaths.get()).await, [1, 0]);
        assert_eq!(rt::stats().slab_kept_now, kept + 16384);
    });
}

#[test]
fn calls_from_other_threads_fail_if_the_queue_is_full() {
    let (sender, receiver) = std::sync::mpsc::channel();
    let asker = std::thread::spawn(move || {
        let (outside, service): (Outside, Sharded<Cell<u32>>) = receiver.recv().expect("a handle");
        let bump = |by: u32| {
            move |part: Rc<Cell<u32>>| -> rt::LocalBoxFuture<(ShardId, u32)> {
                Box::pin(async move {
                    rt::yield_now().await;
                    part.set(part.get() + by);
                    (rt::this_shard(), part.get())
                })
            }
        };
        let first = outside.call(service, ShardId(1), bump(1)).expect("space").wait();
        assert_eq!(first, Ok((ShardId(1), 1)));
        // While a job blocks the shard, its queue fills up.
        let (release, released) = std::sync::mpsc::channel::<()>();
        let (begun, begins) = std::sync::mpsc::channel();
        let block = outside.call(service, ShardId(1), move |_| {
            begun.send(()).expect("the test waits for it");
            released.recv().expect("released");
            Box::pin(async {})
        });
        begins.recv().expect("it blocks");
        let calls: Vec<_> = (0..1000).map(|_| outside.call(service, ShardId(1), bump(1))).collect();
        let refused = calls.iter().filter(|call| matches!(call, Err(CallRefused::Overloaded))).count();
        assert_eq!(refused, 1000 - 256);
        release.send(()).expect("it waits");
        block.expect("space").wait().expect("done");
        let done = calls.into_iter().flatten().map(|call| call.wait().expect("done")).max();
        assert_eq!(done, Some((ShardId(1), 257)));
        outside
    });
    on_machine(|| async move {
        let service = Sharded::start(|_| Cell::new(0)).await;
        sender.send((Outside::get(), service)).expect("the asker waits");
        while service.on(ShardId(1), Lane::Admin, |part| part.get()).await < 257 {
            rt::sleep(Duration::from_millis(1)).await;
        }
    });
    let outside = asker.join().expect("the asker is content");
    let service: Sharded<Cell<u32>> = on_machine(|| Sharded::start(|_| Cell::new(0)));
    let late = outside.call(service, ShardId(0), |_| Box::pin(async {}));
    assert_eq!(late.err(), Some(CallRefused::Stopped));
}

#[test]
fn a_panic_stops_all_shards_and_is_resumed_in_run() {
    let ended = std::panic::catch_unwind(|| {
        on_machine(|| async {
            let service = Sharded::start(|_| ()).await;
            service.on(ShardId(1), Lane::Kafka, |_| panic!("broken invariant")).await;
        })
    });
    let panic = ended.expect_err("the machine ends with the panic");
    assert_eq!(panic.downcast_ref::<&str>(), Some(&"broken invariant"));
}

#[test]
fn an_idle_shard_sleeps() {
    on_machine(|| async {
        let service = Sharded::start(|_| ()).await;
        // This waits until the work of the startup is done and adaptive spinning has stopped.
        rt::sleep(Duration::from_millis(100)).await;
        let turns = service.map(Lane::Admin, |_| rt::stats().turns).await;
        rt::sleep(Duration::from_millis(300)).await;
        let later = service.map(Lane::Admin, |_| rt::stats().turns).await;
        for (before, after) in turns.into_iter().zip(later) {
            assert!(after - before < 20, "{} turns in an idle time", after - before);
        }
    });
}

#[test]
fn a_stall_is_counted_and_background_yields() {
    let config = RuntimeConfig { shards: 1, stall: Duration::from_millis(5), ..RuntimeConfig::small() };
    rt::run(config, || async {
        let hog = rt::spawn(TaskClass::Admin, async {
            use_cpu(Duration::from_millis(20));
        });
        hog.await;
        let (stalls, pauses) = (rt::stats().stalls, rt::stats().pauses);
        assert!(stalls >= 1);
        assert!(rt::stats().stall_worst_ns >= 20_000_000);
        // A thread that does not run must not be counted as a busy task.
        let paused = rt::spawn(TaskClass::Admin, async {
            #[allow(clippy::disallowed_methods, reason = "stands for the scheduler, which runs others meanwhile")]
            std::thread::sleep(Duration::from_millis(50));
        });
        paused.await;
        assert_eq!(rt::stats().stalls, stalls);
        assert!(rt::stats().pauses > pauses);
        assert!(rt::stats().pause_worst_ns >= 30_000_000);
        // A background task that yields when asked to lets other tasks run after each time slice.
        let others = Rc::new(Cell::new(0u32));
        let seen = others.clone();
        let other = rt::spawn(TaskClass::Kafka, async move {
            loop {
                seen.set(seen.get() + 1);
                rt::yield_now().await;
            }
        });
        let hog = rt::spawn(TaskClass::Compaction, async move {
            let begun = rt::now();
            for slice in 0..10 {
                while !rt::need_preempt() {
                    assert!(begun.elapsed() < Duration::from_secs(20), "slice {slice} does not end");
                }
                rt::yield_now().await;
            }
        });
        hog.await;
        assert!(others.get() >= 10, "others ran {} times in 10 slices", others.get());
        drop(other);
    })
    .expect("the machine runs");
}

#[test]
fn files_do_not_grow_beyond_the_space_limit() {
    let dir = Dir::new("space");
    files_grow_to_the_limit(dir.file(""), dir.file(""));
}

#[test]
fn the_space_limit_works_with_a_relative_path() {
    let dir = Dir::new("space-relative");
    let here = std::env::current_dir().expect("the tests run somewhere");
    let up: std::path::PathBuf = here.components().skip(1).map(|_| "..").collect();
    let relative = up.join(dir.file("").strip_prefix("/").expect("an absolute path"));
    // The broker does the same: it configures the limit before it makes the directory's path
    // absolute, and opens files afterwards.
    files_grow_to_the_limit(relative.clone(), std::path::absolute(&relative).expect("a name"));
    files_grow_to_the_limit(std::path::absolute(&relative).expect("a name"), relative);
}

#[test]
fn a_space_limit_needs_its_directory() {
    let config = RuntimeConfig { disk_space_max: Some(1), ..RuntimeConfig::small() };
    assert!(matches!(rt::run(config, || async {}), Err(rt::RuntimeError::Config(_))));
}

/// Tests the limit with files in `root`. `limited` is a path of the same directory, with which the
/// limit is configured.
fn files_grow_to_the_limit(limited: std::path::PathBuf, root: std::path::PathBuf) {
    std::fs::write(root.join("old"), [0; 1000]).expect("written");
    let config =
        RuntimeConfig { disk_space_max: Some(101_000), disk_space_root: Some(limited), ..RuntimeConfig::small() };
    rt::run(config, || async move {
        assert_eq!(rt::fs::free_space(&root).await.expect("known"), 100_000);
        let options = OpenOptions { create: true, write: true, ..OpenOptions::default() };
        let file = File::open(&root.join("new"), options).await.expect("opens");
        file.allocate(0, 60_000).await.expect("fits");
        let (full, _) = file.write_at(IoClass::Produce, 60_000, DmaBuf::from_slice(&[1; 50_000])).await;
        assert_eq!(full.expect_err("full").kind(), std::io::ErrorKind::StorageFull);
        file.write_at(IoClass::Produce, 0, DmaBuf::from_slice(&[1; 50_000])).await.0.expect("grows nothing");
        rt::fs::remove_file(&root.join("old")).await.expect("removed");
        assert_eq!(rt::fs::free_space(&root).await.expect("known"), 41_000);
        file.set_len(1000).await.expect("cut");
        rt::fs::rename(&root.join("new"), &root.join("newer")).await.expect("renamed");
        assert_eq!(rt::fs::free_space(&root).await.expect("known"), 100_000);
        rt::fs::create_dir_all(&root.join("a/b")).await.expect("made");
        rt::fs::rename(&root.join("newer"), &root.join("a/b/c")).await.expect("renamed");
        rt::fs::remove_dir_all(&root.join("a")).await.expect("removed");
        assert_eq!(rt::fs::free_space(&root).await.expect("known"), 101_000);
    })
    .expect("the machine runs");
}

#[test]
fn failed_operations_use_no_space() {
    let dir = Dir::new("space-failed");
    let root = dir.file("");
    let config =
        RuntimeConfig { disk_space_max: Some(101_000), disk_space_root: Some(root.clone()), ..RuntimeConfig::small() };
    rt::run(config, || async move {
        std::fs::write(root.join("file"), [0; 1000]).expect("written");
        let options = OpenOptions { create: true, write: true, ..OpenOptions::default() };
        let file = File::open(&root.join("file"), options).await.expect("opens");
        file.allocate(0, 2000).await.expect("fits");
        let free = rt::fs::free_space(&root).await.expect("known");
        let read_only = File::open(&root.join("file"), OpenOptions::default()).await.expect("opens");
        let (refused, _) = read_only.write_at(IoClass::Produce, 0, DmaBuf::from_slice(&[1; 50_000])).await;
        refused.expect_err("not open for writing");
        read_only.allocate(0, 50_000).await.expect_err("not open for writing");
        read_only.set_len(50_000).await.expect_err("not open for writing");
        let again = OpenOptions { truncate: true, create_new: true, ..options };
        File::open(&root.join("file"), again).await.err().expect("it is there already");
        assert_eq!(rt::fs::free_space(&root).await.expect("known"), free);
    })
    .expect("the machine runs");
}

#[test]
fn directories_and_locks() {
    let dir = Dir::new("names");
    let root = dir.file("");
    on_machine(|| async move {
        rt::fs::write_durably(&root.join("b"), b"old").await.expect("written");
        rt::fs::write_durably(&root.join("b"), b"new").await.expect("written");
        rt::fs::create_dir_all(&root.join("a/deep")).await.expect("made");
        let entries = rt::fs::read_dir(&root).await.expect("read");
        let names: Vec<_> = entries.iter().map(|entry| (entry.name.to_str().expect("ASCII"), entry.is_dir)).collect();
        assert_eq!(names, [("a", true), ("b", false)]);
        assert_eq!(rt::fs::read(&root.join("b")).await.expect("read"), b"new");
        assert!(rt::fs::exists(&root.join("a/deep")).await.expect("known"));
        assert!(!rt::fs::exists(&root.join("c")).await.expect("known"));
        rt::fs::sync_fs(&root).await.expect("flushed");
        let lock = rt::fs::lock(&root.join("lock")).await.expect("free");
        let taken = rt::fs::lock(&root.join("lock")).await.err().expect("taken");
        assert_eq!(taken.kind(), std::io::ErrorKind::WouldBlock);
        drop(lock);
        rt::fs::lock(&root.join("lock")).await.expect("free again");
        let missing = File::open(&root.join("none"), OpenOptions::default()).await.err().expect("missing");
        assert_eq!(missing.kind(), std::io::ErrorKind::NotFound);
    });
}

#[test]
fn a_signal_requests_the_shutdown() {
    let signal = on_machine(|| async {
        let waiting = rt::spawn(TaskClass::Cluster, rt::shutdown_signal());
        // The first poll of this task installs the signal handlers.
        while rt::stats().polls[TaskClass::Cluster as usize] < 3 {
            rt::yield_now().await;
        }
        rustix::process::kill_process(rustix::process::getpid(), rustix::process::Signal::TERM).expect("to ourselves");
        waiting.await
    });
    assert_eq!(signal, rt::Signal::Terminate);
}

#[test]
fn blocking_work_runs_on_the_pool_and_its_panic_is_resumed() {
    on_machine(|| async {
        let here = std::thread::current().id();
        assert_ne!(rt::run_blocking(|| std::thread::current().id()).await, here);
        let many: Vec<_> =
            (0..100u32).map(|number| rt::spawn(TaskClass::Admin, rt::run_blocking(move || number * 2))).collect();
        for (number, task) in many.into_iter().enumerate() {
            assert_eq!(task.await, number as u32 * 2);
        }
    });
    let ended = std::panic::catch_unwind(|| on_machine(|| rt::run_blocking(|| panic!("in the pool"))));
    assert!(ended.is_err());
}

/// A job may arrive just when a thread of the pool becomes idle, or at the same time as another
/// job. No job may be left in the queue.
#[test]
fn no_blocking_job_is_lost() {
    for threads in [1, 3] {
        let config = RuntimeConfig { blocking_threads: threads, ..RuntimeConfig::small() };
        let done = rt::run(config, || async {
            let mut done = 0;
            for round in 0..3_000 {
                let jobs: Vec<_> =
                    (0..=round % 4).map(|_| rt::spawn(TaskClass::Admin, rt::run_blocking(|| 1))).collect();
                for job in jobs {
                    // This limit is shorter than the time after which an idle thread ends and
                    // checks the queues again.
                    done += rt::timeout(Duration::from_secs(9), job).await.expect("a thread was woken for the job");
                }
            }
            done
        });
        assert_eq!(done.expect("the machine runs"), 7_500);
    }
}

#[test]
fn gates_aborts_and_permits() {
    on_machine(|| async {
        let (gate, abort) = (rt::Gate::new(), StopRequest::new());
        let worker = rt::spawn(TaskClass::Kafka, {
            let (pass, abort) = (gate.enter().expect("open"), abort.clone());
            async move {
                abort.requested().await;
                drop(pass);
            }
        });
        let closing = rt::spawn(TaskClass::Kafka, {
            let gate = gate.clone();
            async move { gate.close().await }
        });
        let is_closed = async {
            while !gate.is_closed() {
                rt::yield_now().await;
            }
        };
        rt::timeout(Duration::from_secs(60), is_closed).await.expect("the closing task runs");
        assert!(gate.enter().is_err() && !closing.is_finished());
        abort.request();
        both(worker, closing).await;

        let memory = rt::Memory::new(100);
        assert_eq!(memory.largest(), 50);
        let mut permit = memory.acquire(40).await;
        let part = permit.split(15);
        assert_eq!((permit.bytes(), part.bytes(), memory.free()), (25, 15, 60));
        drop(permit);
        assert_eq!(memory.free(), 85);
        assert!(memory.try_acquire(90).is_none());
        drop(part);
        assert_eq!(memory.free(), 100);
        assert_eq!(rt::memory().free(), 32 << 20, "half of 64 MiB");
        assert_eq!(rt::decompression_memory().free(), 16 << 20, "half of 32 MiB");
    });
}

#[test]
fn small_decoders_do_not_wait_for_large_ones_or_background_work() {
    on_machine(|| async {
        let memory = rt::DecompressionMemory::new(800);
        let large = memory.acquire(200).await.expect("the part for large decoders is granted as a whole");
        let background = memory.acquire_background(500).await.expect("the remaining memory is for background work");
        assert_eq!((large.bytes(), background.bytes()), (200, 500));
        let small = memory.acquire(25).await.expect("small permits have their own part");
        assert_eq!((small.bytes(), memory.free()), (25, 75));
        assert!(memory.acquire(401).await.is_none() && memory.acquire_background(501).await.is_none());
        drop(background);
        let largest = memory.acquire(memory.largest()).await.expect("the part for background work is used");
        assert_eq!((largest.bytes(), memory.free()), (400, 175));
        drop((large, largest, small));
        assert_eq!(memory.free(), 800);
    });
}

#[test]
fn every_credit_is_returned() {
    const CREDITS: usize = 8;
    on_machine(|| async {
        let service = Sharded::start(|_| Cell::new(0)).await;
        for round in 0..3 {
            // These are more calls than credits. Some callers drop their calls, and some answers
            // are late.
            let calls: Vec<_> = (0..200u64)
                .map(|number| {
                    service.on_async(ShardId(1), Lane::ALL[number as usize % 4], move |count| async move {
                        if number % 3 == 0 {
                            rt::sleep(Duration::from_micros(number)).await;
                        }
                        count.set(count.get() + 1);
                    })
                })
                .collect();
            for (number, call) in calls.into_iter().enumerate() {
                if number % 5 != 0 {
                    call.await;
                }
            }
            while service.on(ShardId(1), Lane::Admin, |count| count.get()).await < 200 * (round + 1) {
                rt::yield_now().await;
            }
            for lane in Lane::ALL {
                // An answer may arrive shortly before the credit of its call. In the end, all
                // credits must be free.
                let deadline = rt::now() + Duration::from_secs(20);
                loop {
                    // There is no await between these calls, so no credit can become free in
                    // between.
                    let granted: Vec<_> = (0..CREDITS).map(|_| service.try_on(ShardId(1), lane, |_| ())).collect();
                    let all = granted.iter().all(Result::is_ok);
                    for call in granted.into_iter().flatten() {
                        call.await;
                    }
                    if all {
                        break;
                    }
                    assert!(rt::now() < deadline, "{} lost a credit", lane.name());
                }
            }
        }
    });
    // The credits of one lane cannot be used by another. A caller that gets no credit must get its
    // closure back.
    let config = RuntimeConfig { spin: rt::Spin::Off, ..RuntimeConfig::small() };
    rt::run(config, || async {
        let service = Sharded::start(|_| ()).await;
        let (release, released) = std::sync::mpsc::channel::<()>();
        let blocked = service.on(ShardId(1), Lane::Raft, move |_| released.recv().expect("released"));
        let waiting: Vec<_> = (0..CREDITS).map(|_| service.on(ShardId(1), Lane::Kafka, |_| ())).collect();
        let refused = service.try_on(ShardId(1), Lane::Kafka, |_| 7).err().expect("no credit is left");
        assert_eq!((refused.0)(&Rc::new(())), 7);
        let granted = service.try_on(ShardId(1), Lane::Cluster, |_| 8).expect("another lane");
        release.send(()).expect("it waits");
        blocked.await;
        for call in waiting {
            call.await;
        }
        assert_eq!(granted.await, 8);
    })
    .expect("the machine runs");
}

#[test]
fn fatal_sets_its_exit_code_if_standard_error_is_closed() {
    const ENDING: &str = "AILURUS_TEST_ENDS_ITSELF";
    if std::env::var_os(ENDING).is_some() {
        rt::fatal(rt::Fatal::DiskFailed);
    }
    let (reader, writer) = std::io::pipe().expect("a pipe");
    drop(reader);
    let status = std::process::Command::new(std::env::current_exe().expect("this program"))
        .args(["--exact", "real::fatal_sets_its_exit_code_if_standard_error_is_closed", "--nocapture"])
        .env(ENDING, "1")
        .stdout(std::process::Stdio::null())
        .stderr(writer)
        .status();
    assert_eq!(status.expect("it runs").code(), Some(rt::Fatal::DiskFailed.exit_code()));
}

/// Keeps the shard busy until its thread has used `time` of CPU time.
fn use_cpu(time: Duration) {
    let used = || {
        let clock = rustix::time::clock_gettime(rustix::time::ClockId::ThreadCPUTime);
        Duration::new(clock.tv_sec as u64, clock.tv_nsec as u32)
    };
    let begun = used();
    while used() - begun < time {}
}

/// Keeps the shard busy for `time`.
fn spin(time: Duration) {
    let begun = rt::now();
    while begun.elapsed() < time {}
}

#[test]
fn calls_from_other_threads_are_charged_bounded_and_monitored() {
    const CALLS: u64 = 100;
    let config = RuntimeConfig { lane_credits: 256, stall: Duration::from_millis(20), ..RuntimeConfig::small() };
    rt::run(config, || async {
        let service = Sharded::start(|_| ()).await;
        // All of these calls are in the queue at once, and each takes longer than the time that one
        // turn allows for all calls.
        let calls: Vec<_> = (0..CALLS)
            .map(|number| {
                service.on(ShardId(1), Lane::Kafka, move |_| {
                    let turns = rt::stats().turns;
                    match number {
                        0 => use_cpu(Duration::from_millis(25)),
                        _ => spin(Duration::from_millis(1)),
                    }
                    turns
                })
            })
            .collect();
        let mut turns = std::collections::BTreeSet::new();
        for call in calls {
            turns.insert(call.await);
        }
        assert_eq!(turns.len() as u64, CALLS, "each call had a turn of its own");
        // The first poll of a future is part of such a call, and `need_preempt` must return true
        // when the time of the future is over.
        let deadline = rt::now() + Duration::from_secs(20);
        loop {
            let slices = service.on_async(ShardId(1), Lane::Kafka, |_| async {
                let at_once = rt::need_preempt();
                spin(Duration::from_millis(1));
                (at_once, rt::need_preempt())
            });
            match slices.await {
                (false, over) => break assert!(over, "it had a slice and used it up"),
                // The kernel ran another thread right at the beginning of the call.
                (true, _) => assert!(rt::now() < deadline, "it never has a slice"),
            }
        }
        let stats = service.on(ShardId(1), Lane::Kafka, |_| rt::stats()).await;
        assert!(stats.class(TaskClass::Kafka).1 >= CALLS * 1_000_000, "{} ns", stats.class(TaskClass::Kafka).1);
        assert!(stats.stalls >= 1 && stats.stall_worst_ns >= 25_000_000, "{} stalls", stats.stalls);
    })
    .expect("the machine runs");
}

#[test]
fn only_a_background_thread_has_a_lower_priority() {
    let niceness = || rustix::process::getpriority_process(None).expect("the system returns the priority");
    let usual = niceness();
    let background = rt::start_background_thread("background", niceness).expect("starts");
    assert_eq!((background.join().expect("the thread returns"), niceness()), ((usual + 5).min(19), usual));
}

#[test]
fn computations_in_the_background_have_threads_with_a_lower_priority() {
    let niceness = || rustix::process::getpriority_process(None).expect("the system returns the priority");
    let found = rt::run(RuntimeConfig { background_threads: 1, ..RuntimeConfig::small() }, move || async move {
        (rt::run_in_background(niceness).await, rt::run_blocking(niceness).await)
    });
    assert_eq!(found.expect("the runtime starts"), ((niceness() + 5).min(19), niceness()));
}

#[test]
fn other_threads_may_use_all_cpus() {
    let cpus = || rustix::thread::sched_getaffinity(None).expect("the system returns the CPUs");
    let all = cpus();
    let usable = std::thread::available_parallelism().expect("the system returns the CPUs").get();
    let filled = usable == all.count() as usize;
    rt::run(RuntimeConfig { shards: 0, pin: rt::Pinning::Always, ..RuntimeConfig::small() }, move || async move {
        assert_eq!(
            cpus().count() as usize,
            if filled { 1 } else { all.count() as usize },
            "a shard runs on its own CPU"
        );
        assert_eq!(rt::run_blocking(cpus).await, all);
        let beside = rt::start_thread("beside", cpus).expect("starts");
        assert_eq!(rt::run_blocking(|| beside.join().expect("the thread returns the CPUs")).await, all);
    })
    .expect("the machine runs");
    // If the number of shards differs from the number of CPUs, the kernel must place the shards.
    rt::run(
        RuntimeConfig { shards: usable + 1, pin: rt::Pinning::Always, ..RuntimeConfig::small() },
        move || async move {
            assert_eq!(cpus(), all);
        },
    )
    .expect("the machine runs");
    if usable > 1 {
        rt::run(
            RuntimeConfig { shards: usable - 1, pin: rt::Pinning::Always, ..RuntimeConfig::small() },
            move || async move {
                assert_eq!(cpus(), all);
            },
        )
        .expect("the machine runs");
    }
}

/// A process that keeps one CPU busy until this value is dropped.
struct Neighbour(std::process::Child);

impl Neighbour {
    fn start() -> Neighbour {
        Neighbour(
            std::process::Command::new("sh").args(["-c", "while kill -0 $PPID; do :; done"]).spawn().expect("a shell"),
        )
    }
}

impl Drop for Neighbour {
    fn drop(&mut self) {
        _ = self.0.kill();
        _ = self.0.wait();
    }
}

#[test]
fn shards_are_not_pinned_beside_other_processes() {
    let cpus = || rustix::thread::sched_getaffinity(None).expect("the system returns the CPUs");
    let all = cpus();
    let _neighbours: Vec<_> = (0..all.count().div_ceil(4)).map(|_| Neighbour::start()).collect();
    rt::run(RuntimeConfig { shards: 0, pin: rt::Pinning::Auto, ..RuntimeConfig::small() }, move || async move {
        let begun = rt::now();
        // With a single CPU there is nothing to decide.
        while all.count() > 1 && rt::pin_state().is_pinned() {
            assert!(begun.elapsed() < Duration::from_secs(60), "the shards stay pinned");
            rt::sleep(Duration::from_millis(50)).await;
        }
        for of_shard in Sharded::start(|_| ()).await.map(Lane::Admin, move |_| cpus()).await {
            assert_eq!(of_shard, all);
        }
    })
    .expect("the machine runs");
}

#[test]
fn urgent_operations_overtake_blocking_work() {
    let dir = Dir::new("urgent");
    let path = dir.file("data");
    let config = RuntimeConfig { backend: rt::Backend::Epoll, blocking_threads: 2, ..RuntimeConfig::small() };
    rt::run(config, || async move {
        let options = OpenOptions { create: true, write: true, ..OpenOptions::default() };
        let file = File::open(&path, options).await.expect("opens");
        let (begun, begins) = std::sync::mpsc::channel();
        let hogs: Vec<_> = (0..5)
            .map(|_| {
                let begun = begun.clone();
                let (release, released) = std::sync::mpsc::channel::<()>();
                let hog = rt::run_blocking(move || {
                    _ = begun.send(());
                    _ = released.recv();
                });
                (rt::spawn(TaskClass::Recovery, hog), release)
            })
            .collect();
        while begins.try_iter().count() == 0 {
            rt::sleep(Duration::from_millis(1)).await;
        }
        let produce = async {
            file.write_at(IoClass::Produce, 0, DmaBuf::from_slice(&[1; 100])).await.0.expect("written");
            file.sync_data(IoClass::Produce).await.expect("flushed");
        };
        rt::timeout(Duration::from_secs(20), produce).await.expect("it does not wait for them");
        for (hog, release) in hogs {
            release.send(()).expect("it waits or will");
            hog.await;
        }
    })
    .expect("the machine runs");
}

#[test]
fn a_post_runs_before_the_next_call_and_the_last_credit_wakes_its_owner() {
    let (posted, counted) = on_machine(|| async {
        let counters = Sharded::start(|_| Cell::new(0u32)).await;
        let mut posted = 0;
        // This loop would never end if the other shard slept while posts hold all credits.
        while posted < 100 {
            posted += u32::from(counters.post(ShardId(1), Lane::Raft, |counter| counter.update(|count| count + 1)));
            rt::sleep(Duration::from_micros(200)).await;
        }
        let counted: u32 = counters.on(ShardId(1), Lane::Raft, |counter| counter.get()).await;
        counters.stop().await;
        (posted, counted)
    });
    assert_eq!(counted, posted);
}

/// Runs `main` on a machine with twelve shards.
fn on_twelve_shards<T: Send + 'static, F: Future<Output = T> + 'static>(main: fn() -> F) -> T {
    rt::run(RuntimeConfig { shards: 12, ..RuntimeConfig::small() }, main).expect("the machine runs")
}

/// Returns the number of this shard, after 10 ms for each shard before it.
async fn answer_in_turn() -> u16 {
    let ShardId(id) = rt::this_shard();
    rt::sleep(u32::from(id) * Duration::from_millis(10)).await;
    id
}

#[test]
fn only_the_last_answer_of_several_owners_wakes_the_caller() {
    let parks = on_twelve_shards(|| async {
        let service = Sharded::start(|_| ()).await;
        let before = rt::stats().parks;
        let items = (0..12).map(|id| (ShardId(id), id, ()));
        for (places, call) in service.on_owners(Lane::Kafka, items, |_, _| answer_in_turn()) {
            assert_eq!(places, [call.await]);
        }
        let between = rt::stats().parks;
        assert_eq!(service.map_async(Lane::Kafka, |_| answer_in_turn()).await, Vec::from_iter(0..12));
        [between - before, rt::stats().parks - between]
    });
    // A late wake-up for an earlier call may end a sleep, too.
    assert!(parks.iter().all(|parks| *parks <= 5), "{parks:?} sleeps for eleven answers");
}

#[test]
fn a_timeout_finds_the_answers_of_the_other_owners() {
    let answers = on_twelve_shards(|| async {
        let service = Sharded::start(|_| ()).await;
        let items = [(1, true), (2, false), (3, true)].map(|(id, answers)| (ShardId(id), (), answers));
        let work = |_, answers: Vec<bool>| async move {
            if !answers[0] {
                std::future::pending::<()>().await;
            }
        };
        let (deadline, mut answers) = (rt::now() + Duration::from_secs(2), Vec::new());
        for (_, call) in service.on_owners(Lane::Kafka, items, work) {
            answers.push(rt::timeout_at(deadline, call).await.is_ok());
        }
        answers
    });
    assert_eq!(answers, [true, false, true]);
}
