//! The `scan` command: fetches all batches of a topic, and looks only at their headers.

use super::connection::{self, Connection};
use super::protocol;
use super::routes::{Route, Spread};
use crate::Measure;
use crate::client::PATIENCE;
use crate::clock::{self, SECOND};
use crate::report::{self, Marks};
use clap::Args;
use serde_json::json;
use std::collections::BTreeMap;
use std::io::{self, IoSlice};
use std::time::Instant;

/// Read all partitions from offset 0 to their ends over plain sockets, as fast as possible.
#[derive(Args)]
pub(crate) struct Scan {
    #[command(flatten)]
    spread: Spread,
    #[command(flatten)]
    measure: Measure,
}

impl Scan {
    pub(crate) fn carry_out(&self) -> Result<(), String> {
        // Without a minimum, no two connections have the same partition.
        let connections = Connection::open_all(self.spread.routes(&self.measure.settings, 0)?)?;
        let marks = Marks { print: self.measure.marks };
        marks.begin();
        let (began, cpu_before) = (clock::now(), clock::cpu());
        let bytes: usize = connection::on_each(connections, read_to_end, || {})?.into_iter().sum();
        let (nanos, cpu) = ((clock::now() - began) as f64, (clock::cpu() - cpu_before) as f64);
        marks.end();
        let result = json!({ "seconds": nanos / SECOND as f64, "bytes": bytes, "cores": cpu / nanos });
        report::write(&self.measure.out, &result)
    }
}

/// Fetches with one request in flight until each partition has reached its high watermark. Returns
/// the bytes of all batches.
fn read_to_end(route: &Route, mut connection: Connection) -> io::Result<usize> {
    let mut offsets: BTreeMap<i32, i64> = route.partitions.iter().map(|partition| (*partition, 0)).collect();
    let (mut bytes, mut progressed) = (0, Instant::now());
    while !offsets.is_empty() {
        if progressed.elapsed() > PATIENCE {
            return Err(io::Error::other(format!("no batch has arrived for {PATIENCE:?}")));
        }
        let positions: Vec<(i32, i64)> = offsets.iter().map(|(partition, offset)| (*partition, *offset)).collect();
        connection.send(&mut [IoSlice::new(&protocol::fetch(&route.topic, &positions))])?;
        for fetched in protocol::fetched(connection.receive()?)? {
            let (partition, code) = (fetched.partition, fetched.code);
            let Some(offset) = offsets.get_mut(&partition).filter(|_| code == 0) else {
                return Err(io::Error::other(format!(
                    "unexpected response for partition {partition}, error code {code}"
                )));
            };
            if let Some(next_offset) = fetched.next_offset {
                (*offset, progressed) = (next_offset, Instant::now());
                bytes += fetched.bytes;
            }
            if *offset >= fetched.high_watermark {
                offsets.remove(&partition);
            }
        }
    }
    Ok(bytes)
}
