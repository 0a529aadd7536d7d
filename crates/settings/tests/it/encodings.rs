//! Tests of files as editors save them.

use ailurus_settings::BrokerSettings;
use ailurus_settings::files::text::{NotText, decode};

/// Returns the text with each line end, in each encoding, with and without a byte order mark.
fn as_saved(text: &str) -> Vec<Vec<u8>> {
    let texts = ["\n", "\r\n", "\r"].map(|end| ["", "\u{feff}"].map(|mark| mark.to_owned() + &text.replace('\n', end)));
    let encode = |text: &String| {
        let utf16 = |unit: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(unit).collect();
        [text.as_bytes().to_vec(), utf16(u16::to_le_bytes), utf16(u16::to_be_bytes)]
    };
    texts.as_flattened().iter().flat_map(encode).collect()
}

#[test]
fn files_give_the_same_settings_however_they_are_saved() {
    type Load = fn(&mut BrokerSettings, &str, &[u8]) -> Result<(), ailurus_settings::StartupError>;
    let files: [(Load, &str); 2] = [
        (BrokerSettings::load_file, "node.id = 7\n# c\nbroker.rack = \"\"\"Zü\nrich\"\"\"\n"),
        (BrokerSettings::load_properties, "node.id=7\n# c\nbroker.rack=Zü\\n\\\n  rich\n"),
    ];
    for (load, text) in files {
        for bytes in as_saved(text) {
            let mut settings = BrokerSettings::default();
            load(&mut settings, "f", &bytes).unwrap();
            assert_eq!((settings.chosen("node.id"), settings.chosen("broker.rack")), (Some("7"), Some("Zü\nrich")));
        }
        for bytes in as_saved(&format!("{text}shard = 1")) {
            let error = load(&mut BrokerSettings::default(), "f", &bytes).unwrap_err().to_string();
            assert!(error.starts_with("f:5: unknown setting shard;"), "{error}");
        }
    }
}

#[test]
fn properties_may_be_iso_8859_1() {
    let mut settings = BrokerSettings::default();
    settings.load_properties("f", b"# \xa9\rbroker.rack=Z\xfcrich").unwrap();
    assert_eq!(settings.chosen("broker.rack"), Some("Zürich"));
}

#[test]
fn other_encodings_are_refused_by_name() {
    let cases: [(&[u8], NotText); 6] = [
        (b"a\r\xfc", NotText::NotUtf8 { line: 2 }),
        (b"\xff\xfe\0\0a\0\0\0", NotText::Utf32),
        (b"a\0\0\0", NotText::Binary),
        (b"\x3f\x04\x30\x04\n\0", NotText::Binary),
        (b"\xff\xfea\0\n", NotText::DamagedUtf16),
        (b"\xff\xfe\0\xd8a\0", NotText::DamagedUtf16),
    ];
    for (bytes, error) in cases {
        assert_eq!(decode(bytes), Err(error), "{bytes:?}");
    }
}
