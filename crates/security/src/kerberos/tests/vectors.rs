//! The test vectors of RFC 3962 (appendix B) and RFC 8009 (appendix A), and the encoding of values.

use crate::kerberos::asn1::{self, DerValue};
use crate::kerberos::crypto::EncryptionKey;
use crate::kerberos::crypto::EncryptionType::{self, Aes128Sha1, Aes128Sha256, Aes256Sha1, Aes256Sha384};
use crate::kerberos::error::KerberosError;

fn hex(text: &str) -> Vec<u8> {
    (0..text.len()).step_by(2).map(|at| u8::from_str_radix(&text[at..at + 2], 16).unwrap()).collect()
}

#[test]
fn keys_of_passwords_equal_those_of_the_rfcs() {
    let random = "10df9dd783e5bc8acea1730e74355f61";
    for (etype, iterations, salt_start, expected) in [
        (Aes128Sha1, 1, "", "42263c6e89f4fc28b8df68ee09799f15"),
        (Aes256Sha1, 1, "", "fe697b52bc0d3ce14432ba036a92e65bbb52280990a2fa27883998d72af30161"),
        (Aes128Sha1, 1200, "", "4c01cd46d632d01e6dbe230a01ed642a"),
        (Aes256Sha1, 1200, "", "55a6ac740ad17b4846941051e1e8b0a7548d93b0ab30a8bc3ff16280382b8c2a"),
        (Aes128Sha256, 32_768, random, "089bca48b105ea6ea77ca5d2f39dc5e7"),
        (Aes256Sha384, 32_768, random, "45bd806dbf6a833a9cffc1c94589a222367a79bc21c413718906e9f578a78467"),
    ] {
        let salt = [&hex(salt_start)[..], b"ATHENA.MIT.EDUraeburn"].concat();
        let key = EncryptionKey::from_password(etype, b"password", &salt, u32::try_into(iterations).unwrap());
        assert_eq!(key.bytes(), hex(expected), "{etype:?}");
        assert_eq!(format!("{key:?}"), format!("EncryptionKey {{ etype: {etype:?}, .. }}"));
    }
}

#[test]
fn ciphertexts_and_checksums_equal_those_of_rfc_8009() {
    let short = EncryptionKey::new(Aes128Sha256, &hex("3705d96080c17728a0e800eab6e0d23c")).unwrap();
    let long = hex("6d404d37faf79f9df0d33568d320669800eb4836472ea8a026d16b7182460c52");
    let (long, plain) = (EncryptionKey::new(Aes256Sha384, &long).unwrap(), Vec::from_iter(0..21));
    for (key, length, confounder, cipher, tag) in [
        (
            &short,
            0,
            "7e5895eaf2672435bad817f545a37148",
            "ef85fb890bb8472f4dab20394dca781d",
            "ad877eda39d50c870c0d5a0a8e48c718",
        ),
        (
            &short,
            6,
            "7bca285e2fd4130fb55b1a5c83bc5b24",
            "84d7f30754ed987bab0bf3506beb09cfb55402cef7e6",
            "877ce99e247e52d16ed4421dfdf8976c",
        ),
        (
            &long,
            16,
            "53bf8a0d105265d4e276428624ce5e63",
            "bc47ffec7998eb91e8115cf8d19dac4bbbe2e163e87dd37f49beca92027764f6",
            "8cf51f14d798c2273f35df574d1f932e40c4ff255b36a266",
        ),
        (
            &long,
            21,
            "763e65367e864f02f55153c7e3b58af1",
            "40013e2df58e8751957d2878bcd2d6fe101ccfd556cb1eae79db3c3ee86429f2b2a602ac86",
            "fef6ecb647d6295fae077a1feb517508d2c16b4192e01f62",
        ),
    ] {
        let expected = [hex(cipher), hex(tag)].concat();
        assert_eq!(key.encrypt(2, &plain[..length], hex(confounder).try_into().unwrap()), expected);
        assert_eq!(key.decrypt(2, &expected).unwrap()[..], plain[..length]);
    }
    assert_eq!(short.checksum(2, &plain), hex("d78367186643d67b411cba9139fc1dee"));
    assert_eq!(long.checksum(2, &plain), hex("45ee791567eefca37f4ac1e0222de80d43c3bfa06699672a"));
}

#[test]
fn a_message_opens_only_unchanged_and_with_its_usage() {
    for key in EncryptionType::ALL.map(|etype| EncryptionKey::from_random(etype, [7; 32])) {
        let message = key.encrypt(11, &[3; 20], [1; 16]);
        assert_eq!(key.decrypt(11, &message).unwrap()[..], [3; 20]);
        assert_eq!(key.decrypt(12, &message), Err(KerberosError::Integrity));
        for at in 0..message.len() {
            let mut changed = message.clone();
            changed[at] ^= 1;
            assert!(key.decrypt(11, &changed).is_err() && key.decrypt(11, &message[..at]).is_err());
        }
    }
}

#[test]
fn large_numbers_may_be_signed_and_fields_may_not_repeat() {
    for (number, expected) in [(0xfffe_0003, Some(0xfffe_0003)), (-0x1_fffd, Some(0xfffe_0003)), (1 << 32, None)] {
        assert_eq!(DerValue::parse(&asn1::integer(number)).unwrap().uint32().ok(), expected);
    }
    for (numbers, is_valid) in [([0, 1], true), ([0, 30], true), ([1, 1], false), ([1, 0], false)] {
        let encoded = asn1::fields(numbers.map(|number| (number, asn1::integer(0))));
        assert_eq!(DerValue::parse(&encoded).unwrap().fields().is_ok(), is_valid);
    }
}
