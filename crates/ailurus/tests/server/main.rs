//! Tests of brokers that run as processes, alone and in clusters. `cli.rs` tests the commands, and
//! `hostile.rs` tests harmful input.

mod acks;
mod cluster;
mod command_lines;
mod connections;
mod containers;
mod damage;
mod direct;
mod kubernetes;
mod logging;
mod memory;
mod mirrors;
mod positions;
mod rest;
mod store;
#[path = "../support/mod.rs"]
mod support;
mod tables;
