//! Fuzzes a record batch as a producer sends it. The length and the CRC are corrected first,
//! because otherwise nothing after them would be tested.
#![no_main]

use ailurus_record::{Batches, HEADER_LEN, Limits, records, verify};
use bytes::Bytes;

/// Small limits, so that decompression bombs are detected early and records cross window
/// boundaries.
const LIMITS: Limits = Limits { bytes_max: 1 << 20, record_bytes_max: 64 << 10, window_bytes: 64, ..Limits::PRODUCE };

libfuzzer_sys::fuzz_target!(|data: &[u8]| {
    let _ = verify(Bytes::copy_from_slice(data), &LIMITS);
    if data.len() < HEADER_LEN {
        return;
    }
    let mut batch = data.to_vec();
    let length = batch.len() as i32 - 12;
    batch[8..12].copy_from_slice(&length.to_be_bytes());
    batch[16] = 2;
    let crc = crc32c::crc32c(&batch[21..]);
    batch[17..21].copy_from_slice(&crc.to_be_bytes());
    let batch = Bytes::from(batch);
    assert!(Batches::new(&batch).count() <= 1);
    if let Ok(proven) = verify(batch.clone(), &LIMITS) {
        let records = records(&batch, &Limits::STORED).expect("what was proven can be read");
        assert_eq!(records.count(), proven.header.records_count as usize);
    } else if let Ok(records) = records(&batch, &LIMITS) {
        records.for_each(drop);
    }
});
