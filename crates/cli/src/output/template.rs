//! The format language of `-f`, which is that of kcat. It describes the output of `consume` and the
//! input of `produce`.
//!
//! ```text
//! %t topic   %p partition   %o offset   %T timestamp in milliseconds      %% a per cent sign
//! %k key     %s or %v value             %h headers as name=value,name=value
//! %K length of the key      %S or %V length of the value, -1 for null     %R the same as four bytes, big endian
//! %T{iso} timestamp as 2026-01-31T12:00:00.000Z      %k{hex} %k{base64} %s{hex} %s{base64} bytes as text
//! \n \t \r \\ \0 \xHH
//! ```
//! Input formats can contain only the parts that a writer chooses. Each part ends where the text
//! after it begins, and the last text ends the record: `%k:%s\n`.

use std::io::{self, BufRead};
use std::iter::Peekable;
use std::str::Chars;

use ailurus_base::text::escaped_except;
use base64::Engine;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::Bytes;

use crate::args::units::{parse_time, show_time};
use crate::output::message::{ConsumedRecord, Header, InputRecord};

/// A parsed format.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Template(Vec<TemplatePiece>);

#[derive(Clone, Debug, PartialEq, Eq)]
enum TemplatePiece {
    Text(Vec<u8>),
    Part(RecordPart, PartEncoding),
}

/// The representation of a part.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum PartEncoding {
    Plain,
    Hex,
    Base64,
    Iso,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RecordPart {
    Topic,
    Partition,
    Offset,
    Timestamp,
    Key,
    KeyLength,
    Value,
    ValueLength,
    ValueLengthBinary,
    Headers,
}

impl Template {
    pub(crate) fn parse(text: &str) -> Result<Template, String> {
        let mut pieces = Vec::new();
        let mut literal = Vec::new();
        let mut chars = text.chars().peekable();
        while let Some(c) = chars.next() {
            match c {
                '\\' => literal.push(escape(&mut chars)?),
                '%' => match chars.next() {
                    Some('%') => literal.push(b'%'),
                    Some(letter) => {
                        let part = part(letter).ok_or_else(|| unknown_part(letter))?;
                        flush(&mut literal, &mut pieces);
                        pieces.push(TemplatePiece::Part(part, form(part, &mut chars)?));
                    }
                    None => return Err("the format ends in a single %: write %% for a per cent sign".to_owned()),
                },
                other => literal.extend_from_slice(other.encode_utf8(&mut [0; 4]).as_bytes()),
            }
        }
        flush(&mut literal, &mut pieces);
        Ok(Template(pieces))
    }

    /// Appends a record in this format. A key or value that is null is written as `null`, which is
    /// empty by default.
    pub(crate) fn render(&self, message: &ConsumedRecord, null: &str, out: &mut Vec<u8>) {
        for piece in &self.0 {
            match piece {
                TemplatePiece::Text(text) => out.extend_from_slice(text),
                TemplatePiece::Part(part, form) => part.render(*form, message, null, out),
            }
        }
    }

    /// Like [`Template::render`], for a terminal: the control characters of the record are escaped,
    /// and so are bytes that are not UTF-8. A value keeps its line breaks and tabs.
    pub(crate) fn render_escaped(&self, message: &ConsumedRecord, null: &str, out: &mut Vec<u8>) {
        for piece in &self.0 {
            match piece {
                TemplatePiece::Text(text) => out.extend_from_slice(text),
                TemplatePiece::Part(part, form) => {
                    let mut raw = Vec::new();
                    part.render(*form, message, null, &mut raw);
                    let kept: &[char] = if *part == RecordPart::Value { &['\n', '\t'] } else { &[] };
                    for chunk in raw.utf8_chunks() {
                        out.extend_from_slice(escaped_except(chunk.valid(), kept).as_bytes());
                        out.extend(chunk.invalid().escape_ascii());
                    }
                }
            }
        }
    }
}

fn flush(literal: &mut Vec<u8>, pieces: &mut Vec<TemplatePiece>) {
    if !literal.is_empty() {
        pieces.push(TemplatePiece::Text(std::mem::take(literal)));
    }
}

fn part(letter: char) -> Option<RecordPart> {
    Some(match letter {
        't' => RecordPart::Topic,
        'p' => RecordPart::Partition,
        'o' => RecordPart::Offset,
        'T' | 'd' => RecordPart::Timestamp,
        'k' => RecordPart::Key,
        'K' => RecordPart::KeyLength,
        's' | 'v' => RecordPart::Value,
        'S' | 'V' => RecordPart::ValueLength,
        'R' => RecordPart::ValueLengthBinary,
        'h' => RecordPart::Headers,
        _ => return None,
    })
}

/// Parses the `{...}` after a part, if there is one.
fn form(part: RecordPart, chars: &mut Peekable<Chars<'_>>) -> Result<PartEncoding, String> {
    if chars.next_if_eq(&'{').is_none() {
        return Ok(PartEncoding::Plain);
    }
    let name: String = chars.by_ref().take_while(|c| *c != '}').collect();
    match (part, &name[..]) {
        (RecordPart::Key | RecordPart::Value, "hex") => Ok(PartEncoding::Hex),
        (RecordPart::Key | RecordPart::Value, "base64") => Ok(PartEncoding::Base64),
        (RecordPart::Timestamp, "iso") => Ok(PartEncoding::Iso),
        _ => Err(format!(
            "{{{name}}} is unknown; supported are %T{{iso}}, %k{{hex}}, %k{{base64}}, %s{{hex}} and %s{{base64}}; \
             write \\x7b \
             for a brace behind a part"
        )),
    }
}

fn unknown_part(letter: char) -> String {
    format!(
        "%{letter} is unknown; supported are %t topic, %p partition, %o offset, %T timestamp, %k key, %s value, %h \
         headers"
    )
}

/// Parses the escape sequence after a backslash and returns its byte.
fn escape(chars: &mut Peekable<Chars<'_>>) -> Result<u8, String> {
    Ok(match chars.next() {
        Some('n') => b'\n',
        Some('t') => b'\t',
        Some('r') => b'\r',
        Some('0') => 0,
        Some('\\') => b'\\',
        Some('x') => {
            let digits: String = chars.by_ref().take(2).collect();
            let byte = u8::from_str_radix(&digits, 16).ok().filter(|_| digits.len() == 2 && !digits.starts_with('+'));
            byte.ok_or_else(|| format!("\\x{digits} is not a byte: write two hexadecimal digits, like \\x1f"))?
        }
        Some(other) => return Err(format!("\\{other} is unknown; supported are \\n \\t \\r \\0 \\\\ \\xHH")),
        None => return Err("the text ends in a single backslash: write \\\\ for a backslash".to_owned()),
    })
}

/// Replaces escape sequences such as `\t` by their bytes, as for `--key-delimiter '\t'`.
pub(crate) fn unescape(text: &str) -> Result<Vec<u8>, String> {
    let mut bytes = Vec::new();
    let mut chars = text.chars().peekable();
    while let Some(c) = chars.next() {
        match c {
            '\\' => bytes.push(escape(&mut chars)?),
            other => bytes.extend_from_slice(other.encode_utf8(&mut [0; 4]).as_bytes()),
        }
    }
    Ok(bytes)
}

impl RecordPart {
    fn render(self, form: PartEncoding, message: &ConsumedRecord, null: &str, out: &mut Vec<u8>) {
        match self {
            RecordPart::Topic => out.extend_from_slice(message.topic.as_bytes()),
            RecordPart::Partition => out.extend_from_slice(message.partition.to_string().as_bytes()),
            RecordPart::Offset => out.extend_from_slice(message.offset.to_string().as_bytes()),
            // A record without a timestamp has -1.
            RecordPart::Timestamp if form == PartEncoding::Iso && message.timestamp >= 0 => {
                out.extend_from_slice(show_time(message.timestamp).as_bytes())
            }
            RecordPart::Timestamp => out.extend_from_slice(message.timestamp.to_string().as_bytes()),
            RecordPart::Key => render_bytes(form, message.key.as_ref(), null, out),
            RecordPart::Value => render_bytes(form, message.value.as_ref(), null, out),
            RecordPart::KeyLength => out.extend_from_slice(length(message.key.as_ref()).to_string().as_bytes()),
            RecordPart::ValueLength => out.extend_from_slice(length(message.value.as_ref()).to_string().as_bytes()),
            RecordPart::ValueLengthBinary => out.extend_from_slice(&length(message.value.as_ref()).to_be_bytes()),
            RecordPart::Headers => render_headers(&message.headers, out),
        }
    }
}

fn render_bytes(form: PartEncoding, bytes: Option<&Bytes>, null: &str, out: &mut Vec<u8>) {
    match (form, bytes) {
        (_, None) => out.extend_from_slice(null.as_bytes()),
        (PartEncoding::Hex, Some(bytes)) => {
            let digit = |half: u8| b"0123456789abcdef"[usize::from(half)];
            out.extend(bytes.iter().flat_map(|byte| [digit(byte >> 4), digit(byte & 15)]));
        }
        (PartEncoding::Base64, Some(bytes)) => out.extend_from_slice(BASE64.encode(bytes).as_bytes()),
        (_, Some(bytes)) => out.extend_from_slice(bytes),
    }
}

/// Converts text in this form to bytes.
fn read_bytes(form: PartEncoding, text: Vec<u8>) -> Result<Bytes, ReadError> {
    let shown = || String::from_utf8_lossy(&text).into_owned();
    match form {
        PartEncoding::Hex => {
            let pair = |pair: &[u8]| match (pair, std::str::from_utf8(pair)) {
                ([a, b], Ok(digits)) if a.is_ascii_hexdigit() && b.is_ascii_hexdigit() => {
                    u8::from_str_radix(digits, 16).ok()
                }
                _ => None,
            };
            let bytes: Option<Vec<u8>> = text.chunks(2).map(pair).collect();
            bytes.map(Bytes::from).ok_or_else(|| malformed(format!("`{}` is not hexadecimal", shown())))
        }
        PartEncoding::Base64 => {
            BASE64.decode(&text).map(Bytes::from).map_err(|_| malformed(format!("`{}` is not base64", shown())))
        }
        PartEncoding::Plain | PartEncoding::Iso => Ok(text.into()),
    }
}

fn length(bytes: Option<&Bytes>) -> i32 {
    bytes.map_or(-1, |bytes| bytes.len() as i32)
}

fn render_headers(headers: &[Header], out: &mut Vec<u8>) {
    for (place, (name, value)) in headers.iter().enumerate() {
        if place > 0 {
            out.push(b',');
        }
        out.extend_from_slice(name.as_bytes());
        out.push(b'=');
        out.extend_from_slice(value.as_deref().unwrap_or(b"NULL"));
    }
}

/// A format for input. Invariant: parts and texts alternate, and the last piece is a text.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct InputTemplate(Vec<TemplatePiece>);

impl InputTemplate {
    pub(crate) fn parse(text: &str) -> Result<InputTemplate, String> {
        let Template(pieces) = Template::parse(text)?;
        for pair in pieces.windows(2) {
            if let [TemplatePiece::Part(..), TemplatePiece::Part(..)] = pair {
                return Err("two parts need text between them, as in %k:%s\\n".to_owned());
            }
        }
        for piece in &pieces {
            let TemplatePiece::Part(part, _) = piece else { continue };
            if matches!(
                part,
                RecordPart::Offset | RecordPart::KeyLength | RecordPart::ValueLength | RecordPart::ValueLengthBinary
            ) {
                return Err("offsets and lengths cannot be set; supported are %k, %s, %h, %p, %T and %t".to_owned());
            }
        }
        match pieces.last() {
            Some(TemplatePiece::Text(_)) if pieces.len() > 1 => Ok(InputTemplate(pieces)),
            _ => Err("it needs a part like %s, followed by the text that ends a record: %s\\n".to_owned()),
        }
    }

    /// Returns the bytes of all texts between the parts.
    pub(crate) fn delimiters(&self) -> Vec<u8> {
        self.0
            .iter()
            .flat_map(|piece| if let TemplatePiece::Text(text) = piece { &text[..] } else { &[] })
            .copied()
            .collect()
    }

    /// Returns whether the records name their partitions.
    pub(crate) fn has_partition(&self) -> bool {
        self.0.iter().any(|piece| matches!(piece, TemplatePiece::Part(RecordPart::Partition, _)))
    }

    /// Reads the next record, or returns `None` at the end of the input. The text that ends the
    /// last record may be missing. Errors name what was expected. After an error, the position in
    /// the input is undefined and reading must stop.
    pub(crate) fn read(&self, input: &mut dyn BufRead) -> Result<Option<InputRecord>, ReadError> {
        if input.fill_buf()?.is_empty() {
            return Ok(None);
        }
        let mut draft = InputRecord::default();
        let mut pieces = self.0.iter().peekable();
        while let Some(piece) = pieces.next() {
            match (piece, pieces.peek()) {
                (TemplatePiece::Part(part, form), Some(TemplatePiece::Text(end))) => {
                    let bytes = read_until(input, end, pieces.len() == 1)?;
                    set_part(*part, *form, bytes, &mut draft)?;
                    pieces.next();
                }
                (TemplatePiece::Text(start), _) => expect_text(input, start)?,
                (TemplatePiece::Part(..), _) => unreachable!("checked when parsed: a text follows each part"),
            }
        }
        Ok(Some(draft))
    }
}

/// The reason why a record could not be read.
#[derive(Debug)]
pub(crate) enum ReadError {
    Input(io::Error),
    Malformed(String),
}

impl From<io::Error> for ReadError {
    fn from(error: io::Error) -> Self {
        ReadError::Input(error)
    }
}

fn malformed(sentence: String) -> ReadError {
    ReadError::Malformed(sentence)
}

fn read_until(input: &mut dyn BufRead, end: &[u8], last: bool) -> Result<Vec<u8>, ReadError> {
    let final_byte = *end.last().expect("texts are not empty");
    let mut bytes = Vec::new();
    loop {
        if input.read_until(final_byte, &mut bytes)? == 0 {
            if last {
                return Ok(bytes);
            }
            return Err(malformed(format!("the input ended before {:?}", String::from_utf8_lossy(end))));
        }
        if bytes.ends_with(end) {
            bytes.truncate(bytes.len() - end.len());
            return Ok(bytes);
        }
    }
}

fn expect_text(input: &mut dyn BufRead, text: &[u8]) -> Result<(), ReadError> {
    let mut found = vec![0; text.len()];
    io::Read::read_exact(input, &mut found)?;
    if found == text {
        return Ok(());
    }
    let [found, text] = [&found, text].map(|bytes| String::from_utf8_lossy(bytes).into_owned());
    Err(malformed(format!("expected {text:?} but found {found:?}")))
}

fn set_part(part: RecordPart, form: PartEncoding, bytes: Vec<u8>, draft: &mut InputRecord) -> Result<(), ReadError> {
    match part {
        RecordPart::Key => draft.key = Some(read_bytes(form, bytes)?),
        RecordPart::Value => draft.value = Some(read_bytes(form, bytes)?),
        RecordPart::Headers => draft.headers = read_headers(&bytes)?,
        RecordPart::Topic => draft.topic = Some(String::from_utf8_lossy(&bytes).into_owned()),
        RecordPart::Partition => draft.partition = Some(read_number(&bytes, "a partition")?),
        RecordPart::Timestamp if form == PartEncoding::Iso => {
            let time = parse_time(&String::from_utf8_lossy(&bytes), ailurus_rt::unix_ms());
            (draft.timestamp, draft.has_exact_timestamp) = (Some(time.map_err(malformed)?), true);
        }
        RecordPart::Timestamp => draft.timestamp = Some(read_number(&bytes, "a timestamp")?),
        RecordPart::Offset | RecordPart::KeyLength | RecordPart::ValueLength | RecordPart::ValueLengthBinary => {
            unreachable!("refused when parsed")
        }
    }
    Ok(())
}

fn read_number<N: std::str::FromStr>(bytes: &[u8], what: &str) -> Result<N, ReadError> {
    let text = String::from_utf8_lossy(bytes);
    text.trim().parse().map_err(|_| malformed(format!("`{text}` is not {what}")))
}

fn read_headers(bytes: &[u8]) -> Result<Vec<Header>, ReadError> {
    let text = std::str::from_utf8(bytes).map_err(|_| malformed("the headers are not UTF-8".to_owned()))?;
    text.split(',').filter(|pair| !pair.is_empty()).map(|pair| parse_header(pair).map_err(malformed)).collect()
}

/// Parses a header of the form `name=value`.
pub(crate) fn parse_header(pair: &str) -> Result<Header, String> {
    let (name, value) =
        pair.split_once('=').ok_or_else(|| format!("the header `{pair}` has no value: write NAME=VALUE"))?;
    Ok((name.to_owned(), Some(Bytes::copy_from_slice(value.as_bytes()))))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn message() -> ConsumedRecord {
        ConsumedRecord {
            topic: "orders".into(),
            partition: 2,
            offset: 41,
            timestamp: 1_700_000_000_000,
            key: Some("k1".into()),
            value: Some("hello".into()),
            headers: vec![("a".into(), Some("1".into())), ("b".into(), None)],
        }
    }

    fn render(format: &str, message: &ConsumedRecord) -> String {
        let mut out = Vec::new();
        Template::parse(format).unwrap().render(message, "", &mut out);
        String::from_utf8_lossy(&out).into_owned()
    }

    #[test]
    fn kcat_formats() {
        let cases = [
            ("%s\\n", "hello\n"),
            ("%t [%p] at offset %o: key %k: %s\\n", "orders [2] at offset 41: key k1: hello\n"),
            ("%T %K %S %h", "1700000000000 2 5 a=1,b=NULL"),
            ("%v%%\\t\\x41\\\\", "hello%\tA\\"),
            ("%R%s", "\0\0\0\u{5}hello"),
            ("%T{iso} %k{hex} %s{base64}", "2023-11-14T22:13:20.000Z 6b31 aGVsbG8="),
            ("{%o}", "{41}"),
            ("", ""),
        ];
        for (format, expected) in cases {
            assert_eq!(render(format, &message()), expected, "{format}");
        }
    }

    #[test]
    fn null_is_empty_and_its_length_is_minus_one() {
        let message = ConsumedRecord { key: None, value: None, ..message() };
        assert_eq!(render("[%k|%s|%K|%S]", &message), "[||-1|-1]");
        let mut out = Vec::new();
        Template::parse("%k").unwrap().render(&message, "NULL", &mut out);
        assert_eq!(out, b"NULL");
    }

    #[test]
    fn a_terminal_gets_no_control_characters_of_a_record() {
        let headers = vec![("\u{202e}".into(), Some("\r".into()))];
        let message =
            ConsumedRecord { key: Some("k\n".into()), value: Some(b"\x1b\x9b\t\n"[..].into()), headers, ..message() };
        let mut out = Vec::new();
        Template::parse("\\x1b%k %h %S %s{hex} %s").unwrap().render_escaped(&message, "", &mut out);
        assert_eq!(String::from_utf8(out).unwrap(), "\x1bk\\n \\u{202e}=\\r 4 1b9b090a \\u{1b}\\x9b\t\n");
    }

    #[test]
    fn bad_formats_are_explained() {
        for (format, part) in [
            ("%q", "%q is unknown"),
            ("50%", "single %"),
            ("\\q", "\\q"),
            ("\\xzz", "\\xzz"),
            ("\\", "single"),
            ("%s{hx}", "{hx}"),
            ("%o{hex}", "{hex}"),
        ] {
            let error = Template::parse(format).unwrap_err();
            assert!(error.contains(part), "{format}: {error}");
        }
    }

    fn read_all(format: &str, mut input: &[u8]) -> Result<Vec<InputRecord>, String> {
        let template = InputTemplate::parse(format)?;
        let mut drafts = Vec::new();
        loop {
            match template.read(&mut input) {
                Ok(Some(draft)) => drafts.push(draft),
                Ok(None) => return Ok(drafts),
                Err(ReadError::Malformed(why)) => return Err(why),
                Err(ReadError::Input(error)) => return Err(error.to_string()),
            }
        }
    }

    fn draft(key: Option<&'static str>, value: &'static str) -> InputRecord {
        InputRecord { key: key.map(Bytes::from), value: Some(value.into()), ..InputRecord::default() }
    }

    #[test]
    fn input_by_lines_and_keys() {
        assert_eq!(read_all("%s\\n", b"a\n\nb"), Ok(vec![draft(None, "a"), draft(None, ""), draft(None, "b")]));
        assert_eq!(read_all("%k:%s\\n", b"k:v:w\nl:\n"), Ok(vec![draft(Some("k"), "v:w"), draft(Some("l"), "")]));
        assert_eq!(read_all("%s--\\n", b"a-\n--\nb--\n"), Ok(vec![draft(None, "a-\n"), draft(None, "b")]));
        let all = read_all("<%p %T %h %k=%s>", b"<3 99 a=1,b=2 k=v>").unwrap();
        assert_eq!((all[0].partition, all[0].timestamp, all[0].headers.len()), (Some(3), Some(99), 2));
        let all = read_all("%T{iso} %k{hex} %s{base64}\\n", b"2023-11-14T22:13:20Z 00fF aGVsbG8=\n").unwrap();
        assert_eq!((all[0].timestamp, all[0].key.as_deref()), (Some(1_700_000_000_000), Some(&[0, 255][..])));
        assert_eq!(all[0].value.as_deref(), Some(&b"hello"[..]));
    }

    #[test]
    fn escapes() {
        assert_eq!(unescape("\\t").unwrap(), b"\t");
        assert_eq!(unescape("a\\x1f\\\\").unwrap(), b"a\x1f\\");
        assert!(unescape("\\d").is_err() && unescape("\\x1").is_err() && unescape("\\").is_err());
    }

    #[test]
    fn input_that_does_not_fit_is_explained() {
        assert!(read_all("%k:%s\\n", b"no delimiter\n").unwrap_err().contains("ended before"));
        assert!(read_all("%p %s\\n", b"x y\n").unwrap_err().contains("not a partition"));
        assert!(read_all("<%s>", b"[a]").unwrap_err().contains("expected"));
        assert!(read_all("%s{hex}\\n", b"abc\n").unwrap_err().contains("not hexadecimal"));
        assert!(read_all("%s{base64}\\n", b"?\n").unwrap_err().contains("not base64"));
        for bad in ["%k%s\\n", "%s", "\\n", "%o\\n", ""] {
            assert!(InputTemplate::parse(bad).is_err(), "{bad}");
        }
    }
}
