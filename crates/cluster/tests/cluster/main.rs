//! Tests of the cluster layer through its public interface.

mod changes;
mod crash;
mod model;
mod planner;
mod relocation;
mod upgrade;
mod upgrade_broker;
