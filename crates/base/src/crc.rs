//! CRC-32C (Castagnoli), the checksum of Kafka's record batches and of the broker's own files. See
//! RFC 3720, appendix B.4.

use crc_fast::{CrcAlgorithm::Crc32Iscsi, Digest};

/// Returns the checksum of `bytes`.
pub fn crc32c(bytes: &[u8]) -> u32 {
    crc_fast::crc32_iscsi(bytes)
}

/// Extends a checksum. If `crc` is the checksum of some data, returns the checksum of this data
/// followed by `bytes`.
pub fn crc32c_append(crc: u32, bytes: &[u8]) -> u32 {
    // The internal state is the inverted checksum.
    let mut digest = Digest::new_with_init_state(Crc32Iscsi, u64::from(!crc));
    digest.update(bytes);
    u32::try_from(digest.finalize()).expect("a checksum of 32 bits")
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The test vectors of RFC 3720, appendix B.4, and the usual check value.
    #[test]
    fn matches_the_test_vectors_of_the_rfc() {
        assert_eq!(crc32c(b""), 0);
        assert_eq!(crc32c(b"123456789"), 0xe306_9283);
        assert_eq!(crc32c(&[0; 32]), 0x8a91_36aa);
        assert_eq!(crc32c(&[0xff; 32]), 0x62a8_ab43);
        let rising: Vec<u8> = (0..32).collect();
        assert_eq!(crc32c(&rising), 0x46dd_794e);
    }

    #[test]
    fn a_checksum_can_be_extended_at_any_point() {
        let bytes: Vec<u8> = (0..5000u32).map(|at| (at * 7 + at / 256) as u8).collect();
        let whole = crc32c(&bytes);
        for cut in [0, 1, 7, 61, 128, 256, 1000, 4096, 4999, 5000] {
            assert_eq!(crc32c_append(crc32c(&bytes[..cut]), &bytes[cut..]), whole, "cut at {cut}");
        }
    }
}
