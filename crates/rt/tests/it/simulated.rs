//! Tests on the simulated machine: time, seeds, and what a crash leaves on the disk.

use ailurus_model::ShardId;
use ailurus_rt as rt;
use rt::sim::{DiskFaults, DiskOp, Outcome, Sim, SimConfig, seeds};
use rt::{DmaBuf, Fatal, File, IoClass, Lane, OpenOptions, Sharded, TaskClass};
use std::cell::RefCell;
use std::path::Path;
use std::rc::Rc;
use std::time::Duration;

const FEW: u64 = 60;

fn shards(shards: u16) -> SimConfig {
    SimConfig { shards, ..SimConfig::default() }
}

/// A program that uses many features of the runtime and reports what each shard recorded.
async fn a_bit_of_everything() -> Vec<u64> {
    let notes = Sharded::start(|_| RefCell::new(Vec::<u64>::new())).await;
    let mut tasks = Vec::new();
    for number in 0..40u64 {
        tasks.push(rt::spawn(TaskClass::ALL[number as usize % 7], async move {
            let to = ShardId((number % 3) as u16);
            notes.on(to, Lane::Kafka, move |notes| notes.borrow_mut().push(number)).await;
            rt::sleep(Duration::from_micros(rt::random_below(500))).await;
            rt::yield_if_needed().await;
            notes
                .on_async(to, Lane::Raft, move |notes| async move {
                    rt::sleep(Duration::from_micros(number)).await;
                    notes.borrow_mut().push(1000 + number);
                })
                .await;
        }));
    }
    for task in tasks {
        task.await;
    }
    rt::fs::write_durably(Path::new("/notes"), b"done").await.expect("a healthy disk");
    let all = notes.map(Lane::Admin, |notes| notes.borrow().clone()).await;
    notes.stop().await;
    all.concat()
}

#[test]
fn a_seed_repeats_and_another_differs() {
    let run = |seed| {
        let mut sim = Sim::new(seed, shards(3));
        let notes = sim.run(a_bit_of_everything).finished();
        assert_eq!(notes.len(), 80);
        (notes, sim.trace_hash(), sim.steps())
    };
    for seed in 0..10 {
        assert_eq!(run(seed), run(seed));
        assert_ne!(run(seed).1, run(seed + 1).1);
    }
}

#[test]
fn a_variant_repeats_and_another_differs() {
    const CHILD: &str = "RT_TEST_PRINTS_TRACE";
    let mut sim = Sim::new(1, shards(3));
    sim.run(a_bit_of_everything).finished();
    if std::env::var_os(CHILD).is_some() {
        return eprintln!("{}", sim.trace_hash());
    }
    // The variable applies to a whole process.
    let trace = |variant: Option<&str>| {
        let mut child = std::process::Command::new(std::env::current_exe().expect("this program"));
        child.args(["a_variant_repeats_and_another_differs", "--nocapture"]).env(CHILD, "1");
        child.env_remove("AILURUS_SIM_VARIANT").envs(variant.map(|number| ("AILURUS_SIM_VARIANT", number)));
        let output = child.output().expect("the program starts");
        String::from_utf8_lossy(&output.stderr).trim().parse::<u64>().expect("a hash")
    };
    let [default, zero, one, again, two] = [None, Some("0"), Some("1"), Some("1"), Some("2")].map(trace);
    assert_eq!((default, one), (zero, again));
    assert!(zero != one && one != two && two != zero);
}

#[test]
fn calls_between_two_shards_start_in_order() {
    for seed in seeds(FEW) {
        let order = Sim::new(seed, SimConfig { lane_credits: 2, ..shards(2) })
            .run(|| async {
                let log = Sharded::start(|_| RefCell::new(Vec::<u32>::new())).await;
                let calls: Vec<_> = (0..100u32)
                    .map(|number| log.on(ShardId(1), Lane::Kafka, move |log| log.borrow_mut().push(number)))
                    .collect();
                for (number, call) in calls.into_iter().enumerate() {
                    // Some callers drop their calls. The calls must run nevertheless.
                    if number % 3 == 0 {
                        drop(call);
                    } else {
                        call.await;
                    }
                }
                let order = log.on(ShardId(1), Lane::Kafka, |log| log.borrow().clone()).await;
                assert!(rt::stats().credit_waits > 0, "two credits are few");
                order
            })
            .finished();
        assert_eq!(order, (0..100).collect::<Vec<_>>(), "seed {seed}");
    }
}

#[test]
fn an_hour_passes_at_once() {
    let mut sim = Sim::new(7, shards(1));
    let slept = sim.run(|| async {
        let (begun, wall) = (rt::now(), rt::unix_ms());
        rt::sleep(Duration::from_secs(3600)).await;
        assert!(rt::timeout(Duration::from_secs(60), std::future::pending::<()>()).await.is_err());
        rt::sleep_coarse(Duration::from_millis(1)).await;
        assert!(rt::unix_ms() - wall >= 3_660_000);
        begun.elapsed()
    });
    let slept = slept.finished();
    assert!((3660..3661).contains(&slept.as_secs()), "{slept:?}");
}

#[test]
fn the_seed_decides_which_unflushed_data_survives() {
    let mut lost = 0;
    for seed in seeds(FEW) {
        let mut sim = Sim::new(seed, shards(2));
        let options = OpenOptions { direct: true, create: true, write: true, ..OpenOptions::default() };
        let wrote = sim.run(move || async move {
            let file = File::open(Path::new("/log"), options).await.expect("opens");
            rt::fs::sync_dir(Path::new("/")).await.expect("flushed");
            assert_eq!((file.is_direct(), file.alignment()), (true, 4096));
            let page = |byte: u8| DmaBuf::from_slice(&[byte; 4096]);
            file.write_at(IoClass::Produce, 0, page(1)).await.0.expect("written");
            file.sync_data(IoClass::Produce).await.expect("flushed");
            file.write_at(IoClass::Produce, 4096, page(2)).await.0.expect("written");
            rt::fs::lock(Path::new("/lock")).await.expect("the lock is free")
        });
        drop(wrote.finished());
        sim.crash();
        let found = sim.run(move || async move {
            let _lock = rt::fs::lock(Path::new("/lock")).await.expect("locks end with their process");
            assert_eq!(
                rt::fs::lock(Path::new("/lock")).await.err().map(|error| error.kind()),
                Some(std::io::ErrorKind::WouldBlock)
            );
            let file = File::open(Path::new("/log"), OpenOptions::default()).await.expect("its name was flushed");
            let (read, buf) = file.read_at(IoClass::Fetch, 0, DmaBuf::new(8192)).await;
            read.expect("read");
            buf.to_vec()
        });
        let found = found.finished();
        assert_eq!(&found[..4096], &[1; 4096], "seed {seed}");
        lost += u32::from(found.get(4096) != Some(&2));
    }
    let tried = seeds(FEW).count();
    assert!(tried == 1 || (1..tried as u32).contains(&lost), "sometimes lost, sometimes not: {lost} of {tried}");
}

#[test]
fn the_power_may_fail_at_any_step() {
    for seed in seeds(FEW) {
        let mut sim = Sim::new(seed, shards(3));
        let step = seed % FEW * 5;
        sim.crash_after(step);
        match sim.run(a_bit_of_everything) {
            Outcome::Crashed => {}
            Outcome::Finished(_) => panic!("seed {seed}: {step} steps are not all of it"),
            other => panic!("{other:?}"),
        }
        assert_eq!(sim.run(a_bit_of_everything).finished().len(), 80);
    }
}

#[test]
fn a_process_may_end_itself() {
    let mut sim = Sim::new(3, shards(2));
    sim.disk().fail_nth(DiskOp::Flush, 0);
    let ended = sim.run(|| async {
        if rt::fs::write_durably(Path::new("/a"), b"b").await.is_err() {
            rt::fatal(Fatal::DiskFailed);
        }
    });
    assert_eq!(ended, Outcome::Fatal(Fatal::DiskFailed));
    assert!(sim.run(|| async { rt::fs::exists(Path::new("/a")).await }).finished().is_ok_and(|there| !there));
}

#[test]
fn a_full_disk_returns_an_error() {
    let disk = DiskFaults { space: Some(64 << 10), ..DiskFaults::default() };
    let free = Sim::new(1, SimConfig { disk, ..SimConfig::default() }).run(|| async {
        let options = OpenOptions { create: true, write: true, ..OpenOptions::default() };
        let file = File::open(Path::new("/big"), options).await.expect("opens");
        file.allocate(0, 60 << 10).await.expect("fits");
        assert_eq!(file.allocate(0, 70 << 10).await.expect_err("full").kind(), std::io::ErrorKind::StorageFull);
        rt::fs::remove_file(Path::new("/big")).await.expect("removed");
        file.close().await.expect("closed");
        rt::fs::free_space(Path::new("/")).await.expect("known")
    });
    assert_eq!(free.finished(), 64 << 10);
}

#[test]
fn parked_calls_hold_no_credit_and_one_call_wakes_them_all() {
    for seed in 0..5 {
        Sim::new(seed, SimConfig { lane_credits: 3, ..shards(2) }).run(|| super::park_and_wake(1_000)).finished();
    }
}

#[test]
fn destructors_after_a_power_failure_change_no_disk() {
    struct Late(Rc<RefCell<Option<File>>>);
    impl Drop for Late {
        fn drop(&mut self) {
            if let Some(file) = self.0.borrow_mut().take() {
                rt::spawn(TaskClass::Raft, async move { file.set_len(0).await }).detach();
            }
        }
    }
    let mut sim = Sim::new(11, shards(1));
    sim.run(|| rt::fs::write_durably(Path::new("/a"), b"kept")).finished().expect("written");
    sim.crash_after(200);
    let crashed = sim.run(|| async {
        let options = OpenOptions { write: true, ..OpenOptions::default() };
        let file = File::open(Path::new("/a"), options).await.expect("there");
        let _late = Late(Rc::new(RefCell::new(Some(file))));
        loop {
            rt::sleep(Duration::from_micros(10)).await;
        }
    });
    assert_eq!(crashed, Outcome::<()>::Crashed);
    assert_eq!(sim.run(|| rt::fs::read(Path::new("/a"))).finished().expect("there"), b"kept");
}

#[test]
fn repeated_log_lines_are_counted_and_summarised() {
    let told = Sim::new(5, shards(1)).run(|| async {
        let told = Rc::new(RefCell::new(Vec::new()));
        let book = told.clone();
        let limit = rt::LogLimit::new(2, move |key: Option<&u32>, more| book.borrow_mut().push((key.copied(), more)));
        let admitted = |key| (0..5).filter(|_| limit.admits(key)).count();
        assert_eq!((admitted(7), admitted(7)), (2, 0), "two lines of a key in a window");
        for key in 100..100 + rt::LOG_KEYS_MAX as u32 {
            limit.admits(key);
        }
        rt::sleep(rt::LOG_WINDOW * 2).await;
        assert_eq!(told.take(), [(Some(7), 8), (None, 1)]);
        assert_eq!(admitted(7), 2, "a new window");
        drop(limit);
        told.take()
    });
    assert_eq!(told.finished(), [(Some(7), 3)], "counted events are reported at the end, too");
}

#[test]
#[should_panic(expected = "nothing can run any more")]
fn an_endless_wait_is_detected() {
    Sim::new(1, shards(2)).run(std::future::pending::<()>).finished();
}

#[test]
fn a_lazy_sleep_ends_with_another_timer_or_after_its_longest_delay() {
    const MS: Duration = Duration::from_millis(1);
    let slept = async |other: Duration| {
        let (begun, _other) = (rt::now(), rt::spawn(TaskClass::Admin, rt::sleep(other)));
        rt::sleep_lazily(500 * MS).await;
        (begun.elapsed().as_millis() + 5) / 10 * 10
    };
    let all = move || async move { [slept(400 * MS).await, slept(550 * MS).await, slept(900 * MS).await] };
    assert_eq!(Sim::new(1, shards(1)).run(all).finished(), [660, 550, 660]);
}
