//! Tests of partitions with several replicas, on real logs and simulated disks.
//!
//! The harness: `records` has the content of logs, `by_hand` a network whose messages the test
//! carries, `broker` one simulated process, and `cluster` several of them. The random `attack` uses
//! `workload` and the checks of `history`, and `ledger` is a model of transactions. All other
//! modules are tests.

#![allow(clippy::unwrap_used, reason = "a test")]

mod attack;
mod broker;
mod by_hand;
mod catch_up;
mod cluster;
mod conformance;
mod copies;
mod ended;
mod flow;
mod history;
mod leadership;
mod ledger;
mod log_start;
mod members;
mod overload;
mod promotion;
mod quiescence;
mod records;
mod repair;
mod transactions;
mod workload;
