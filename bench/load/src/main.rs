//! `ailurus-load`: generates the load of `cargo xtask bench` and measures its latency.
//!
//! It drives unmodified producers and consumers of librdkafka in an *open loop*: the rate alone
//! determines when a record is due, whether or not the broker keeps up, and latency is counted from
//! that time. It therefore includes the time in a full queue (no coordinated omission). Records
//! that have not completed ten seconds after the window are `lost` and enter the histograms with
//! their age at that time. `--rate 0` is a closed loop: a record is due when it is passed to the
//! client.
//!
//! It does not measure how fast a client can be. It reports its own CPU time (`cpu_seconds`),
//! because a throughput is valid only if the core of the load generator is not the limit. Payloads
//! do not compress. If a run receives records of earlier runs, they count as received but not in
//! the latencies.
//!
//! The commands `flood` and `scan` find the limit of a broker instead. They use [`plain`] sockets,
//! because librdkafka needs more CPU time for a record than a fast broker does.
//!
//! Reading order: [`schedule`] (when records are due), [`clock`], [`client`] (librdkafka's
//! settings), [`create`], [`ledger`] (records that were due, acknowledged and received in the
//! window), [`latency`], [`producer`], [`consumer`], [`run`], [`members`], [`report`].
#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "a program beside the broker, on real time")]

mod client;
mod clock;
mod consumer;
mod create;
mod latency;
mod ledger;
mod members;
mod plain;
mod producer;
mod report;
mod run;
mod schedule;

use clap::{Args, Parser, Subcommand, ValueEnum};
use std::path::PathBuf;
use std::process::ExitCode;

/// Generates load for a Kafka broker and measures its latency.
#[derive(Parser)]
#[command(version)]
struct Cli {
    #[command(subcommand)]
    command: Command,
}

#[derive(Subcommand)]
enum Command {
    /// Create a topic, or several, and wait until all partitions have a leader.
    Create(create::Create),
    /// Produce and consume for a while, and write the measurements.
    Run(run::Run),
    /// Measure how long consumption pauses while members of a group join and leave.
    Members(members::Members),
    /// Produce prebuilt batches over plain sockets with acks=all, as fast as possible.
    Flood(plain::flood::Flood),
    /// Read all partitions from offset 0 to their ends over plain sockets, as fast as possible.
    Scan(plain::scan::Scan),
}

/// The broker and the topic that a command uses.
#[derive(Args, Clone)]
pub(crate) struct Target {
    /// Bootstrap address: HOST:PORT.
    #[arg(long)]
    pub(crate) brokers: String,
    /// Name of the topic.
    #[arg(long)]
    pub(crate) topic: String,
    /// Number of partitions of the topic.
    #[arg(long, value_parser = clap::value_parser!(i32).range(1..))]
    pub(crate) partitions: i32,
}

/// The options of all commands that measure.
#[derive(Args, Clone)]
pub(crate) struct Measure {
    /// A setting of librdkafka for all clients, such as linger.ms=1. May be repeated.
    #[arg(long = "set", value_name = "NAME=VALUE", value_parser = client::setting)]
    pub(crate) settings: Vec<(String, String)>,
    /// Print a line where the measured window begins and where it ends.
    #[arg(long)]
    pub(crate) marks: bool,
    /// File for the result (JSON).
    #[arg(long)]
    pub(crate) out: PathBuf,
}

/// The group protocol that members use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum Protocol {
    /// JoinGroup and SyncGroup.
    Classic,
    /// ConsumerGroupHeartbeat (KIP-848).
    Consumer,
}

fn main() -> ExitCode {
    let done = match Cli::parse().command {
        Command::Create(create) => create.carry_out(),
        Command::Run(run) => run.carry_out(),
        Command::Members(members) => members.carry_out(),
        Command::Flood(flood) => flood.carry_out(),
        Command::Scan(scan) => scan.carry_out(),
    };
    // Exit without dropping the clients: all results are written, and librdkafka takes long to
    // close connections to a broker that has stopped.
    std::process::exit(match done {
        Ok(()) => 0,
        Err(reason) => {
            eprintln!("ailurus-load: {reason}");
            1
        }
    })
}
