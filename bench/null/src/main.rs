//! `ailurus-null`: the null broker. It shows the maximum performance that a broker on `ailurus-rt`
//! can reach on this machine.
//!
//! It receives produce requests, checks the CRC of each batch, and copies the batch into the memory
//! that serves fetches. From there the batch is copied into an aligned block and written to one
//! file that was allocated and written before (with direct I/O, used as a ring buffer). Then the
//! request is acknowledged. The class `flushed` flushes before the acknowledgement, once for all
//! requests that arrived in the meantime (group commit). The class `cached` acknowledges at once
//! and writes in the background. Fetches wait as their parameters say.
//!
//! It is not a real broker. It has no replication, index, segments, recovery (written data is never
//! read), admission control, groups or transactions, and it does not check records or sequence
//! numbers. The memory is a ring buffer: the oldest batches are removed, and the log start offset
//! moves. The content of the file cannot be read back.
//!
//! Shards share nothing. Each one is a separate machine with its own port (the given port and those
//! that follow it). Clients see it as a separate node that leads every N-th partition, so there are
//! no calls between shards.
//!
//! Reading order: [`node`] (one shard), [`topics`] (the list of topics, the only state that shards
//! share), [`partition`] and [`memory`] (the data that serves fetches), [`commit`] and [`disk`]
//! (writing batches to memory and disk), [`connection`], [`answer`] (requests), [`produce`],
//! [`fetch`].
#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "a program beside the broker")]

mod answer;
mod commit;
mod connection;
mod disk;
mod fetch;
mod memory;
mod node;
mod partition;
mod produce;
mod topics;

use ailurus_rt::{self as rt, RuntimeConfig};
use clap::{Parser, ValueEnum};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::process::ExitCode;
use std::sync::{Arc, mpsc};

use crate::topics::Registry;

/// The null broker, which shows the maximum performance of a broker on this machine.
#[derive(Parser, Clone)]
#[command(version)]
struct Cli {
    /// Address of the first shard. The other shards use the next ports. Port 0 selects free ports.
    #[arg(long)]
    listen: SocketAddr,
    /// The class of durability.
    #[arg(long, value_enum)]
    class: Class,
    /// The file to write to. Its content is overwritten.
    #[arg(long)]
    file: PathBuf,
    /// Size of the file, in MiB.
    #[arg(long, default_value_t = 256, value_parser = clap::value_parser!(u64).range(16..))]
    file_mib: u64,
    /// Memory from which fetches are served, in MiB.
    #[arg(long, default_value_t = 256, value_parser = clap::value_parser!(u64).range(16..))]
    memory_mib: u64,
    /// Number of shards.
    #[arg(long, default_value_t = 1, value_parser = clap::value_parser!(u16).range(1..=64))]
    shards: u16,
}

/// The class of durability.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Class {
    /// Flushed before it is acknowledged.
    #[value(alias = "d")]
    Flushed,
    /// Acknowledged from memory, written in the background, never flushed.
    #[value(alias = "r")]
    Cached,
}

#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    let cli = Cli::parse();
    rt::memory::allocator::configure_mimalloc();
    let registry = Arc::new(Registry::default());
    let (said, says) = mpsc::channel();
    for shard in 0..cli.shards {
        let (cli, registry, said) = (cli.clone(), registry.clone(), said.clone());
        std::thread::spawn(move || {
            // Requests do not reserve memory here. The setting only determines how many bytes of
            // free buffers a shard keeps for reuse.
            let config = RuntimeConfig { shards: 1, memory: (4 << 30) / u64::from(cli.shards), ..RuntimeConfig::default() };
            let on = said.clone();
            let run = move || rt::run(config, move || node::serve(cli, shard, registry, on));
            // Without one of its shards, the null broker measures nothing useful, so the whole
            // process ends.
            let error = match std::panic::catch_unwind(std::panic::AssertUnwindSafe(run)) {
                Ok(Ok(Ok(()))) => "it stopped".to_owned(),
                Ok(Ok(Err(error))) => error,
                Ok(Err(error)) => error.to_string(),
                Err(_) => "it panicked".to_owned(),
            };
            // Sending fails only after the main thread has ended, when the message no longer
            // matters.
            _ = said.send(Err(format!("shard {shard}: {error}")));
        });
    }
    match announce(&cli, &registry, &says) {
        Err(reason) => {
            eprintln!("ailurus-null: {reason}");
            ExitCode::FAILURE
        }
    }
}

/// Prints the listening address once all shards are ready. Returns only when one of them has
/// failed.
fn announce(
    cli: &Cli,
    registry: &Registry,
    says: &mpsc::Receiver<Result<(u16, SocketAddr), String>>,
) -> Result<std::convert::Infallible, String> {
    let mut addrs = vec![None; usize::from(cli.shards)];
    while addrs.contains(&None) {
        let (shard, addr) = says.recv().expect("main holds a sender")?;
        addrs[usize::from(shard)] = Some(addr);
    }
    let addrs: Vec<SocketAddr> = addrs.into_iter().flatten().collect();
    let first = addrs[0];
    registry.nodes.set(addrs).expect("set once");
    println!("listening on {first}");
    loop {
        says.recv().expect("main holds a sender")?;
    }
}
