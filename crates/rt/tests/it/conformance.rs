//! Tests of situations that have exposed defects in I/O drivers before: very many wake-ups and
//! cancellations, full queues, and a shutdown with operations in progress. Each test runs on every
//! I/O backend.

use super::{Dir, both};
use ailurus_model::ShardId;
use ailurus_rt as rt;
use rt::{
    Backend, Conn, DmaBuf, File, IoClass, Lane, Listener, OpenOptions, Rung, RuntimeConfig, Sharded, StopRequest,
    TaskClass,
};
use std::cell::Cell;
use std::net::SocketAddr;
use std::time::Duration;

/// Returns one configuration per I/O backend that this kernel supports. The submission queue is so
/// short that it is always full.
fn machines() -> Vec<RuntimeConfig> {
    let rungs = [Rung::UringDeferred, Rung::UringCooperative, Rung::UringPlain, Rung::Epoll];
    let config =
        |rung| RuntimeConfig { backend: Backend::Exactly(rung), shards: 3, ring_entries: 16, ..RuntimeConfig::small() };
    let granted = |config: &RuntimeConfig| match rt::run(config.clone(), || async { rt::backend().rung }) {
        Ok(rung) => config.backend == Backend::Exactly(rung),
        Err(rt::RuntimeError::NoDriver(_)) => false,
        Err(error) => panic!("{error}"),
    };
    let machines: Vec<RuntimeConfig> = rungs.into_iter().map(config).filter(granted).collect();
    assert!(machines.iter().any(|config| config.backend == Backend::Exactly(Rung::Epoll)), "epoll is everywhere");
    // CI sets this variable if its kernel supports io_uring. Otherwise a defect in the backend
    // could not be distinguished from a kernel without io_uring.
    if std::env::var_os("RT_MUST_HAVE").is_some_and(|wanted| wanted == "io_uring") {
        let best = Backend::Exactly(Rung::UringDeferred);
        assert!(machines.iter().any(|config| config.backend == best), "io_uring is refused: {:?}", why_not(best));
    }
    machines
}

fn why_not(backend: Backend) -> Option<rt::RuntimeError> {
    rt::run(RuntimeConfig { backend, ..RuntimeConfig::small() }, || async {}).err()
}

fn rung_name(config: &RuntimeConfig) -> String {
    format!("{:?}", config.backend).replace(['(', ')'], "-")
}

#[test]
fn no_wake_up_between_shards_is_lost() {
    for config in machines() {
        let calls = rt::run(config, || async {
            let served = Sharded::start(|_| Cell::new(0u64)).await;
            // Each shard runs 200 tasks, and each task calls every shard 50 times. A third of the
            // answers come from futures that have to wait, and some wake-ups come from another
            // thread.
            served
                .map_async(Lane::Admin, move |_| async move {
                    let tasks: Vec<_> =
                        (0..200u64).map(|task| rt::spawn(TaskClass::Kafka, storm(served, task))).collect();
                    for task in tasks {
                        task.await;
                    }
                })
                .await;
            served.map(Lane::Admin, |served| served.get()).await
        });
        assert_eq!(calls.expect("the machine runs"), vec![200 * 50 * 3; 3]);
    }
}

async fn storm(served: Sharded<Cell<u64>>, task: u64) {
    for round in 0..50 {
        let calls: Vec<_> = (0..3)
            .map(|to| match (task + round + to) % 3 {
                0 => served.on_async(ShardId(to as u16), Lane::Raft, |served| async move {
                    rt::yield_now().await;
                    served.set(served.get() + 1);
                }),
                _ => served.on(ShardId(to as u16), Lane::Kafka, |served| served.set(served.get() + 1)),
            })
            .collect();
        for call in calls {
            call.await;
        }
        if (task + round).is_multiple_of(97) {
            rt::run_blocking(|| ()).await;
        }
    }
}

#[test]
fn more_operations_than_queue_entries_all_complete() {
    for config in machines() {
        let dir = Dir::new(&format!("full-{}", rung_name(&config)));
        let path = dir.file("data");
        rt::run(config, || async move {
            let options = OpenOptions { direct: true, create: true, write: true, ..OpenOptions::default() };
            let file = File::open(&path, options).await.expect("opens");
            file.allocate(0, 1 << 22).await.expect("space");
            let write = |page: u64| {
                let file = file.clone();
                rt::spawn(TaskClass::Raft, async move {
                    let buf = DmaBuf::from_slice(&[page as u8; 4096]);
                    file.write_at(IoClass::Produce, page * 4096, buf).await.0.expect("written");
                })
            };
            for task in (0..1000).map(write).collect::<Vec<_>>() {
                task.await;
            }
            file.sync_data(IoClass::Produce).await.expect("flushed");
            let read = |page: u64| {
                let file = file.clone();
                rt::spawn(TaskClass::Fetch, async move {
                    let (read, buf) = file.read_at(IoClass::Fetch, page * 4096, DmaBuf::new(4096)).await;
                    assert_eq!((read.expect("read"), buf[0]), (4096, page as u8));
                })
            };
            for task in (0..1000).map(read).collect::<Vec<_>>() {
                task.await;
            }
        })
        .expect("the machine runs");
    }
}

#[test]
fn more_parts_than_one_operation_takes_are_all_written() {
    for config in machines() {
        let dir = Dir::new(&format!("parts-{}", rung_name(&config)));
        let path = dir.file("data");
        rt::run(config, || async move {
            let options = OpenOptions { direct: true, create: true, write: true, ..OpenOptions::default() };
            let file = File::open(&path, options).await.expect("opens");
            for (class, first) in [(IoClass::Produce, 0), (IoClass::Background, 7)] {
                let part = |number: usize| DmaBuf::from_slice(&vec![number as u8; (1 + number % 3) * 4096]).freeze();
                let parts: Vec<_> = (first..first + 1100).map(part).collect();
                let expected = parts.concat();
                file.write_pages_at(class, 8192, parts).await.expect("written");
                let (read, buf) = file.read_at(IoClass::Fetch, 8192, DmaBuf::new(expected.len())).await;
                assert!(read.expect("read") == expected.len() && buf[..] == expected, "{class:?}");
            }
        })
        .expect("the machine runs");
    }
}

/// Starts a listener. Each of its connections waits for the client to send a byte, and then echoes
/// it.
async fn silent_listener(stop: &StopRequest) -> (SocketAddr, rt::Task<()>) {
    let listener = Listener::bind(SocketAddr::from(([127, 0, 0, 1], 0))).await.expect("a free port");
    let addr = listener.local_addr();
    let serving = listener.serve(Lane::Kafka, stop.clone(), |conn: Conn| async move {
        let (mut rx, mut tx) = conn.split();
        while let Ok(Some(byte)) = rx.read(1).await {
            if tx.write(vec![byte]).await.is_err() {
                return;
            }
        }
    });
    (addr, rt::spawn(TaskClass::Kafka, serving))
}

#[test]
fn many_cancellations_at_once_all_take_effect() {
    for config in machines() {
        rt::run(config, || async {
            let stop = StopRequest::new();
            let (addr, serving) = silent_listener(&stop).await;
            let service = Sharded::start(|_| ()).await;
            for _ in 0..5 {
                let mut reading = Vec::new();
                for _ in 0..100 {
                    let (mut rx, tx) = Conn::connect(addr).await.expect("it listens").split();
                    reading.push(rt::spawn(TaskClass::Kafka, async move {
                        _ = rx.read(1).await;
                        drop(tx);
                    }));
                }
                rt::yield_now().await;
                // This cancels all reads at once, many more than fit into the submission queue.
                drop(reading);
                let sleeping: Vec<_> =
                    (0..500).map(|_| rt::spawn(TaskClass::Kafka, rt::sleep(Duration::from_secs(3600)))).collect();
                rt::yield_now().await;
                drop(sleeping);
            }
            // The connections must end on both sides, and the next client must be served.
            let deadline = rt::now() + Duration::from_secs(20);
            while service.map(Lane::Admin, |_| rt::stats().connections_now).await.iter().sum::<u64>() > 0 {
                assert!(rt::now() < deadline, "connections stay after their readers were cancelled");
                rt::sleep(Duration::from_millis(2)).await;
            }
            let (mut rx, mut tx) = Conn::connect(addr).await.expect("it listens").split();
            let (sent, back) = both(tx.write(vec![bytes::Bytes::from_static(b"x")]), rx.read(1)).await;
            sent.expect("sent");
            assert_eq!(back.expect("read").as_deref(), Some(&b"x"[..]));
            stop.request();
            serving.await;
        })
        .expect("the machine runs");
    }
}

#[test]
fn the_runtime_stops_with_operations_in_progress() {
    for round in 0..4 {
        for config in machines() {
            let dir = Dir::new(&format!("end-{}-{round}", rung_name(&config)));
            let path = dir.file("data");
            rt::run(config, move || async move {
                let stop = StopRequest::new();
                let listener = Listener::bind(SocketAddr::from(([127, 0, 0, 1], 0))).await.expect("a free port");
                let addr = listener.local_addr();
                let deaf = |conn: Conn| async move {
                    let _held = conn;
                    std::future::pending().await
                };
                rt::spawn(TaskClass::Kafka, listener.serve(Lane::Kafka, stop.clone(), deaf)).detach();
                let options = OpenOptions { direct: true, create: true, write: true, ..OpenOptions::default() };
                let file = File::open(&path, options).await.expect("opens");
                let service = Sharded::start(|_| ()).await;
                for number in 0..50u64 {
                    let (mut rx, mut tx) = Conn::connect(addr).await.expect("it listens").split();
                    rt::spawn(TaskClass::Kafka, async move {
                        _ = rx.read(1).await;
                    })
                    .detach();
                    rt::spawn(TaskClass::Kafka, async move {
                        _ = tx.write(vec![bytes::Bytes::from(vec![1; 8 << 20])]).await;
                    })
                    .detach();
                    let file = file.clone();
                    rt::spawn(TaskClass::Raft, async move {
                        let buf = DmaBuf::from_slice(&[1; 4096]);
                        _ = file.write_at(IoClass::Background, number * 4096, buf).await;
                        _ = file.sync_data(IoClass::Background).await;
                    })
                    .detach();
                    let foreign = rt::Foreign::new(std::rc::Rc::new(number));
                    drop(service.on_async(ShardId((number % 3) as u16), Lane::Kafka, |_| async move {
                        let _held = foreign;
                        std::future::pending::<()>().await;
                    }));
                    rt::spawn(TaskClass::Recovery, rt::run_blocking(|| ())).detach();
                    rt::spawn(TaskClass::Admin, rt::sleep(Duration::from_secs(1000))).detach();
                }
                for _ in 0..round {
                    rt::yield_now().await;
                }
            })
            .expect("the machine ends in order");
        }
    }
}
