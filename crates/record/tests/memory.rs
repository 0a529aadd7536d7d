//! Measures the memory for reading a batch, as counted by the allocator and by zstd itself.
//!
//! The allocated memory must not exceed the memory that was requested from the workspace, however
//! large the decompressed batch is. There is only one test function, because the allocator counts
//! for the whole process.
#![allow(clippy::unwrap_used, reason = "a test")]

use std::alloc::System;
use std::cell::Cell;
use std::io::Write;

use ailurus_model::Offset;
use ailurus_record::{
    BatchBuilder, Codec, Judge, Limits, RecordError, RecordFacts, Retained, Workspace, at_once, find_by_time, retain,
    verify_in,
};
use bytes::Bytes;
use stats_alloc::{INSTRUMENTED_SYSTEM, Region, StatsAlloc};

#[global_allocator]
static ALLOCATOR: &StatsAlloc<System> = &INSTRUMENTED_SYSTEM;

/// A workspace that grants all requests and records their size.
#[derive(Default)]
struct Granting(Cell<u64>);

impl Workspace for Granting {
    type Permit = ();

    async fn memory(&self, bytes: u64) -> Option<()> {
        self.0.set(self.0.get() + bytes);
        Some(())
    }

    async fn pause(&self) {}
}

/// Runs `read`, and checks that it requested at least as much memory as it allocated, including
/// memory that it has freed.
fn within_its_permits<T>(what: &str, read: impl AsyncFnOnce(&Granting) -> Result<T, RecordError>) -> T {
    /// Size of errors, futures and small buffers in bytes.
    const OVERHEAD: u64 = 64 << 10;
    let workspace = Granting::default();
    let region = Region::new(ALLOCATOR);
    let result = at_once(read(&workspace)).unwrap();
    let (taken, asked) = (region.change().bytes_allocated as u64, workspace.0.get());
    assert!(taken <= asked + OVERHEAD, "{what}: {taken} bytes were allocated, {asked} asked for");
    result
}

struct DropFirst;

impl Judge for DropFirst {
    fn key(&mut self, _: &[u8]) {}

    fn keeps(&mut self, record: &RecordFacts) -> bool {
        record.offset > Offset(0)
    }
}

/// Returns a batch with 32 MiB of records.
fn large(codec: Codec) -> Bytes {
    let mut builder = BatchBuilder::new().codec(codec);
    for time in 0..32 << 10 {
        builder.push(time, Some(b"key"), Some(&[0; 1000]), &[]);
    }
    builder.build()
}

#[test]
fn memory_stays_within_the_requested_amount() {
    reading_uses_only_its_permits();
    zstd_holds_no_more_than_its_frame_announces();
}

fn reading_uses_only_its_permits() {
    for codec in [Codec::Gzip, Codec::Snappy, Codec::Lz4, Codec::Zstd] {
        let batch = large(codec);
        within_its_permits(&format!("verify {codec:?}"), async |w| verify_in(batch.clone(), &Limits::STORED, w).await);
        let found = within_its_permits(&format!("find_by_time {codec:?}"), async |w| {
            find_by_time(&batch, 30_000, Offset(0), &Limits::STORED, w).await
        });
        assert_eq!(found.map(|found| found.offset), Some(Offset(30_000)));
        let retained = within_its_permits(&format!("retain {codec:?}"), async |w| {
            retain(&batch, &Limits::STORED, w, 0, u32::MAX, &mut DropFirst).await
        });
        assert!(matches!(retained, Retained::Rewritten(_)));
    }
}

/// Returns the number of bytes that zstd holds after decompressing `frame` as a stream.
fn held_by_zstd(frame: &[u8]) -> usize {
    let mut context = zstd::zstd_safe::DCtx::create();
    context.set_parameter(zstd::zstd_safe::DParameter::WindowLogMax(27)).unwrap();
    let mut input = zstd::zstd_safe::InBuffer::around(frame);
    let mut chunk = vec![0; 16 << 10];
    loop {
        let mut output = zstd::zstd_safe::OutBuffer::around(&mut chunk[..]);
        if context.decompress_stream(&mut output, &mut input).unwrap() == 0 {
            return context.sizeof();
        }
    }
}

fn zstd_holds_no_more_than_its_frame_announces() {
    for window_log in [10, 17, 21, 23] {
        let mut encoder = zstd::stream::write::Encoder::new(Vec::new(), 3).unwrap();
        encoder.window_log(window_log).unwrap();
        for n in 0..24u32 << 10 {
            encoder.write_all(&[n as u8; 1 << 10]).unwrap();
        }
        let frame = encoder.finish().unwrap();
        let (held, asked) = (held_by_zstd(&frame) as u64, Codec::Zstd.need(&frame, &Limits::PRODUCE).memory);
        assert!(
            held <= asked && asked < held + (512 << 10),
            "window of 2^{window_log}: {held} held, {asked} asked for"
        );
    }
    // A window of 128 MiB for 100 bytes of content is never filled.
    let mut encoder = zstd::stream::write::Encoder::new(Vec::new(), 3).unwrap();
    encoder.window_log(27).unwrap();
    encoder.write_all(&[1; 100]).unwrap();
    let frame = encoder.finish().unwrap();
    assert!(Codec::Zstd.need(&frame, &Limits::PRODUCE).memory < 1 << 20);
}
