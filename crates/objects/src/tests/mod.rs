//! Tests of the client. They never read the environment: each cloud client gets dummy credentials
//! and a server on the loopback interface, so that none asks a cloud's metadata service.

#![allow(clippy::disallowed_methods, clippy::disallowed_types, reason = "tests use real files, sockets and threads")]

mod buckets;
mod deletions;
mod folders;
mod links;
mod urls;

use ailurus_rt as rt;

fn run(test: impl AsyncFnOnce() + Send + 'static) {
    rt::run(rt::RuntimeConfig { shards: 1, ..rt::RuntimeConfig::small() }, move || async move { test().await })
        .unwrap();
}
