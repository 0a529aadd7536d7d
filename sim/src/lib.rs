//! Simulates whole clusters in one thread, from a seed.
//!
//! A run starts brokers with their production code, from the socket to the disk, on simulated
//! machines, and clients that speak Kafka to them over a simulated network. Everything is drawn
//! from the seed: the [scenario], the order of all steps, and the [faults]. After a phase with
//! faults the run heals everything, and checks that all clients progress again. Then it reads every
//! partition and [checks](check) the properties that must always hold. The [monitor] checks the
//! rules of consensus during the whole run.
//!
//! In half of the runs, [processors](actor::processor) consume, transform and produce in
//! transactions. Their requests arrive late, twice or never, and faults are aimed at their commits.
//!
//! In a quarter of the runs, the cluster begins with the previous release, and is
//! [upgraded](upgrade). In a quarter of the others, topics are [tiered](tiering).
//!
//! Separate runs [overload] the CPUs of the brokers, count the traffic of a [large] cluster, let
//! one cluster [mirror] another, let an operator make [mistakes], test the dead letters and the
//! tasks of [groups], and compare Iceberg [tables] with their topics.
//!
//! Invariants:
//! - Two runs with the same seed perform the same steps.
//! - A violation is a bug of a broker, or of the simulation. It is never expected.

pub mod actor;
mod attempt;
pub mod broker;
pub mod check;
pub mod cluster;
pub mod convergence;
pub mod draw;
pub mod events;
pub mod example;
pub mod faults;
pub mod groups;
pub mod history;
pub mod large;
pub mod mirror;
pub mod mistakes;
pub mod monitor;
pub mod overload;
pub mod planted;
pub mod run;
pub mod scenario;
pub mod tables;
pub mod tiering;
pub mod timeline;
pub mod upgrade;

pub use run::{Report, run, run_scenario, run_with};
