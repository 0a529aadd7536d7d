//! The settings of one resource: its own values, and the defaults behind them.
//!
//! `broker` has the layers of a broker, with its `listeners` and their `overrides`. `topic` and
//! `group` take their defaults from the broker. `subscription` selects clients for telemetry.
//! `topic_rules` limits what clients may choose for a topic. `catalog` checks the Iceberg catalog.

pub(crate) mod broker;
pub(crate) mod catalog;
pub(crate) mod group;
pub(crate) mod listeners;
pub(crate) mod overrides;
pub(crate) mod subscription;
pub(crate) mod topic;
pub(crate) mod topic_rules;
