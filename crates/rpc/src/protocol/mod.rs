//! The protocol between brokers. These modules are pure.
//!
//! [`hello`] is the handshake, `admission` decides whether it is accepted, and [`frame`] has
//! everything that follows it.

pub(crate) mod admission;
pub mod frame;
pub mod hello;
