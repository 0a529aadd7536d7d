//! Tests of uploads on a slow link.

use std::io::{BufRead, BufReader, Read, Write};
use std::net::{TcpListener, TcpStream};
use std::sync::{Arc, Mutex};
use std::time::Duration;

use ailurus_rt::{self as rt, ObjectStore};

use super::buckets::{credentials, response};
use super::run;
use crate::StoreInspector;

/// The time for which the client accepts silence.
const SILENCE: Duration = Duration::from_millis(100);

/// Returns a store whose server spends `pause` on each 16 KiB, for one connection at a time.
fn slow_store(pause: Duration) -> ObjectStore {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let url = format!("s3://bucket?endpoint=http://{}", listener.local_addr().unwrap());
    std::thread::spawn(move || {
        let link = Arc::new(Mutex::new(()));
        for socket in listener.incoming() {
            let link = link.clone();
            std::thread::spawn(move || receive(&socket.unwrap(), &link, pause));
        }
    });
    StoreInspector::open_with(&url, &credentials(), SILENCE).unwrap().store()
}

fn receive(mut socket: &TcpStream, link: &Mutex<()>, pause: Duration) -> Option<()> {
    let mut reader = BufReader::new(socket);
    loop {
        let head: Vec<_> = (&mut reader).lines().map_while(Result::ok).take_while(|line| !line.is_empty()).collect();
        let length: usize = head.iter().find_map(|line| line.strip_prefix("content-length: ")?.parse().ok())?;
        for _ in 0..length / (16 << 10) {
            reader.read_exact(&mut [0; 16 << 10]).ok()?;
            let _link = link.lock().unwrap();
            std::thread::sleep(pause);
        }
        socket.write_all(response(200, "", "").as_bytes()).ok()?;
    }
}

/// The server's buffer hides the progress of these objects, and each takes longer than [`SILENCE`].
#[test]
fn many_uploads_get_through_a_link_that_carries_none_in_time() {
    run(async || {
        let store = slow_store(SILENCE / 2);
        let upload = |number: usize| {
            let store = store.clone();
            rt::spawn(rt::TaskClass::Compaction, async move {
                let mut failures = 0;
                while store.put(number.to_string(), vec![vec![0; 64 << 10].into()]).await.is_err() {
                    failures += 1;
                    assert!(failures < 20, "upload {number} never ends");
                }
            })
        };
        for task in (0..16).map(upload).collect::<Vec<_>>() {
            task.await;
        }
    });
}

#[test]
fn a_response_that_keeps_arriving_has_no_time_limit() {
    run(async || {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("s3://bucket?endpoint=http://{}", listener.local_addr().unwrap());
        std::thread::spawn(move || {
            let mut socket = listener.accept().unwrap().0;
            socket.set_nodelay(true).unwrap();
            BufReader::new(&socket).lines().map_while(Result::ok).find(String::is_empty);
            for byte in response(206, "Content-Range: bytes 0-7/8\r\n", "12345678").bytes() {
                socket.write_all(&[byte]).unwrap();
                std::thread::sleep(Duration::from_millis(30));
            }
        });
        let store = StoreInspector::open_with(&url, &credentials(), 20 * SILENCE).unwrap().store();
        assert_eq!(store.get("a".into(), 0..8).await.unwrap(), "12345678");
    });
}
