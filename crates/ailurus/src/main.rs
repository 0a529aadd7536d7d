//! The `ailurus` program. It chooses the allocator; `crates/cli` has everything else.
//!
//! The optimization level of this crate applies to the whole program at link time. The commands
//! are in a crate of their own, so that they can be optimized for size and the broker for speed.

/// Shards often free memory that another shard allocated. mimalloc returns it without a lock. The
/// allocator of the C library would take a lock, and the two shards would wait for each other.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> std::process::ExitCode {
    ailurus::run()
}
