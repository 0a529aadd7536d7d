//! The parts that all services of a broker share.

pub mod metric;
pub mod routing;
