//! The checks that the fuzz targets apply to the decoders: they never panic, they allocate no more
//! memory than promised, and every decoded message can be encoded and decoded again.

pub mod kerberos;

use std::alloc::System;

use ailurus_wire::{Message, Reader, WireError};
use bytes::Bytes;
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// Additional bytes for the reference counter that `Bytes` allocates.
const OVERHEAD: usize = 256;

/// Runs `work`, which may allocate at most `limit` bytes in total.
pub fn within<T>(limit: usize, work: impl FnOnce() -> T) -> T {
    let region = Region::new(ALLOCATOR);
    let result = work();
    let taken = region.change().bytes_allocated;
    assert!(taken <= limit + OVERHEAD, "{taken} bytes allocated, {limit} promised");
    result
}

/// Checks one message body with any content. The encoded bytes are compared instead of the values,
/// because NaN is not equal to itself.
pub fn message<M: Message>(body: Bytes, version: i16) {
    let decode = |bytes: Bytes| -> Result<M, WireError> {
        within(Reader::budget_for(bytes.len()), || M::decode(&mut bytes.clone(), version))
    };
    let Ok(message) = decode(body) else { return };
    let written = message.encode(version).expect("what was decoded can be written").concat();
    let again = decode(written.clone().into()).expect("what was written can be decoded");
    assert_eq!(again.encode(version).expect("as before").concat(), written);
}
