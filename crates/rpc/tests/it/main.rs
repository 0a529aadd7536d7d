//! Tests of the connections between brokers, on simulated machines and on the real one.

mod brokers;
mod calls;
mod formats;
mod handshakes;
mod hostile;
mod idle;
mod order;
mod real;
mod tls;
