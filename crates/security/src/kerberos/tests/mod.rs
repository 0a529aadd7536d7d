//! Tests of the shared parts of Kerberos, and of the acceptor.

mod logins;
mod names;
mod recorded;
mod vectors;
