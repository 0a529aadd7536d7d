//! Runtimes whose failures must not end the process.

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use ailurus_model::ShardId;
use ailurus_rt::{self as rt, Fatal, Lane, RuntimeConfig, RuntimeError, Sharded, TaskClass};
use seccompiler::{BpfProgram, SeccompAction, SeccompFilter};

fn failure_of<F: Future<Output = ()> + 'static>(main: impl FnOnce() -> F + Send + 'static) -> RuntimeError {
    rt::run_contained(RuntimeConfig::small(), main).expect_err("the runtime fails")
}

/// Calls its function when it is dropped.
struct OnDrop<F: FnMut()>(F);

impl<F: FnMut()> Drop for OnDrop<F> {
    fn drop(&mut self) {
        (self.0)();
    }
}

#[test]
fn fatal_is_an_error_on_any_thread() {
    for shard in [0, 1].map(ShardId) {
        let error = failure_of(move || async move {
            Sharded::start(|_| ()).await.on(shard, Lane::Kafka, |_| rt::fatal(Fatal::DiskFailed)).await
        });
        assert!(matches!(error, RuntimeError::Fatal(Fatal::DiskFailed)), "{error}");
    }
    let error = failure_of(|| rt::run_blocking(|| rt::fatal(Fatal::DiskFull)));
    assert!(matches!(error, RuntimeError::Fatal(Fatal::DiskFull)), "{error}");
}

#[test]
fn the_first_panic_is_reported_although_destructors_panic_too() {
    let error = failure_of(async || {
        let broken = OnDrop(|| panic!("a consequence"));
        let _task = rt::spawn(TaskClass::Kafka, async move {
            let _broken = broken;
            std::future::pending::<()>().await;
        });
        let service = Sharded::start(|_| OnDrop(|| panic!("another consequence"))).await;
        service.on(ShardId(1), Lane::Kafka, |_| panic!("broken invariant")).await
    });
    assert!(matches!(&error, RuntimeError::Panicked(message) if message == "broken invariant"), "{error}");
}

#[test]
fn a_failure_drops_the_tasks_and_waits_for_other_threads() {
    let flags = Arc::new([AtomicBool::new(false), AtomicBool::new(false)]);
    let (of_task, of_thread) = (flags.clone(), flags.clone());
    failure_of(async move || {
        let marker = OnDrop(move || of_task[0].store(true, Ordering::SeqCst));
        rt::spawn(TaskClass::Kafka, async move {
            let _marker = marker;
            std::future::pending::<()>().await;
        })
        .detach();
        let outlast = move || {
            while !of_thread[0].load(Ordering::SeqCst) {
                std::thread::yield_now();
            }
            std::thread::sleep(Duration::from_millis(50));
            of_thread[1].store(true, Ordering::SeqCst);
        };
        rt::start_thread("guest", outlast).expect("a thread starts");
        rt::fatal(Fatal::System)
    });
    assert!(flags.iter().all(|flag| flag.load(Ordering::SeqCst)));
}

#[test]
fn a_lock_in_a_cycle_of_references_is_released() {
    struct Cycle {
        _lock: rt::fs::Lock,
        itself: RefCell<Option<Rc<Cycle>>>,
    }
    let path = std::env::temp_dir().join(format!("ailurus-contained-{}.lock", std::process::id()));
    for _ in 0..2 {
        let path = path.clone();
        let error = failure_of(async move || {
            let lock = rt::fs::lock(&path).await.expect("the file is not locked");
            let cycle = Rc::new(Cycle { _lock: lock, itself: RefCell::default() });
            cycle.itself.replace(Some(cycle.clone()));
            rt::fatal(Fatal::DiskFailed)
        });
        assert!(matches!(error, RuntimeError::Fatal(Fatal::DiskFailed)), "{error}");
    }
    std::fs::remove_file(path).expect("the file exists");
}

#[test]
fn a_refused_thread_is_an_error() {
    let error = failure_of(|| async {
        let calls = [libc::SYS_clone, libc::SYS_clone3].map(|call| (call, Vec::new())).into();
        let (refuse, arch) = (SeccompAction::Errno(libc::EAGAIN as u32), std::env::consts::ARCH.try_into());
        let filter = SeccompFilter::new(calls, SeccompAction::Allow, refuse, arch.expect("a known architecture"));
        let program: BpfProgram = filter.expect("a filter").try_into().expect("a program");
        seccompiler::apply_filter(&program).expect("a thread may refuse itself something");
        rt::run_blocking(|| ()).await;
    });
    assert!(matches!(error, RuntimeError::Fatal(Fatal::System)), "{error}");
}
