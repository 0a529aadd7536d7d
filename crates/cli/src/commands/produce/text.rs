//! Text as editors save it: removes a byte order mark, and turns all line ends into line feeds.
//!
//! Invariant: the line ends of one input are either all converted or all kept. They are kept if
//! binary data is found before the first line end has been converted.

use std::io::{self, BufRead, Read};

/// The byte order mark of UTF-8.
pub(super) const MARK: &[u8] = b"\xef\xbb\xbf";

/// The byte order marks of the encodings that are refused. UTF-32 begins like UTF-16.
const FOREIGN_MARKS: [(&[u8], &str); 4] =
    [(b"\xff\xfe\0\0", "UTF-32"), (b"\0\0\xfe\xff", "UTF-32"), (b"\xff\xfe", "UTF-16"), (b"\xfe\xff", "UTF-16")];

/// Number of bytes at the start of the input in which UTF-16 without a mark is recognised.
const SAMPLE_BYTES: usize = 256;

/// The input has an encoding whose lines and delimiters cannot be found byte by byte.
#[derive(Debug, thiserror::Error)]
#[error("the input is {0}, not UTF-8")]
pub(super) struct ForeignEncoding(pub(super) &'static str);

/// The treatment of line ends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum LineEnds {
    /// There was neither a carriage return nor binary data so far.
    Undecided,
    Converted,
    /// They are data, because the input is binary.
    Binary,
    /// They are data, because of the format or a flag.
    Kept,
}

/// A reader that converts the text of another reader. Its errors may contain a [`ForeignEncoding`].
pub(super) struct Text<R> {
    input: R,
    /// The bytes that separate fields and records. They do not make the input binary.
    delimiters: Vec<u8>,
    line_ends: LineEnds,
    is_at_start: bool,
    /// A terminal reports the end only once.
    is_at_end: bool,
    has_line_feed: bool,
    has_kept_return: bool,
    /// Converted bytes that have not been read yet.
    ready: io::Cursor<Vec<u8>>,
}

impl<R: BufRead> Text<R> {
    /// Creates a reader for a format with these delimiters. Line ends are converted if a line feed
    /// is among them, unless the format itself expects carriage returns.
    pub(super) fn new(input: R, delimiters: Vec<u8>) -> Self {
        let has_lines = delimiters.contains(&b'\n') && !delimiters.contains(&b'\r');
        let line_ends = if has_lines { LineEnds::Undecided } else { LineEnds::Kept };
        let ready = io::Cursor::default();
        Text {
            input,
            delimiters,
            line_ends,
            is_at_start: true,
            is_at_end: false,
            has_line_feed: false,
            has_kept_return: false,
            ready,
        }
    }

    /// Creates a reader that changes nothing.
    pub(super) fn exact(input: R) -> Self {
        Text { is_at_start: false, ..Text::new(input, Vec::new()) }
    }

    /// Returns whether a line has kept its carriage return because the input is binary.
    pub(super) fn has_kept_return(&self) -> bool {
        self.has_kept_return
    }

    /// Returns the bytes that are available. Waits for more only if a line or a mark is incomplete.
    fn next_piece(&mut self) -> io::Result<Vec<u8>> {
        let mut piece = Vec::new();
        loop {
            let available = match self.input.fill_buf() {
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                available => available?,
            };
            let last_line_feed = available.iter().rposition(|byte| *byte == b'\n');
            let has_lines = self.line_ends != LineEnds::Kept;
            let count = last_line_feed.filter(|_| has_lines).map_or(available.len(), |last| last + 1);
            piece.extend_from_slice(&available[..count]);
            // The beginning of the next line may show that these lines are not text.
            if self.line_ends == LineEnds::Undecided && has_binary_control(&available[count..], &self.delimiters) {
                self.line_ends = LineEnds::Binary;
            }
            self.input.consume(count);
            let is_incomplete = if has_lines { last_line_feed.is_none() } else { self.begins_a_mark(&piece) };
            self.is_at_end = count == 0;
            if self.is_at_end || !is_incomplete {
                return Ok(piece);
            }
        }
    }

    fn begins_a_mark(&self, piece: &[u8]) -> bool {
        let mut marks = FOREIGN_MARKS.iter().map(|(mark, _)| *mark).chain([MARK]);
        self.is_at_start && marks.any(|mark| mark.len() > piece.len() && mark.starts_with(piece))
    }

    fn convert(&mut self, mut piece: Vec<u8>) -> Result<Vec<u8>, ForeignEncoding> {
        if std::mem::take(&mut self.is_at_start) {
            self.check_encoding(&piece)?;
            if piece.starts_with(MARK) && !self.is_binary(&piece) {
                piece.drain(..MARK.len());
            }
        }
        if self.line_ends == LineEnds::Undecided && self.is_binary(&piece) {
            self.line_ends = LineEnds::Binary;
        }
        self.has_line_feed |= piece.contains(&b'\n');
        if self.line_ends == LineEnds::Kept || !piece.contains(&b'\r') {
            return Ok(piece);
        }
        if self.line_ends == LineEnds::Binary {
            self.has_kept_return |= piece.windows(2).any(|pair| pair == b"\r\n");
            return Ok(piece);
        }
        let converted = if self.has_line_feed { without_returns(&piece) } else { returns_as_line_feeds(&piece) };
        if converted != piece {
            self.line_ends = LineEnds::Converted;
        }
        Ok(converted)
    }

    fn check_encoding(&self, start: &[u8]) -> Result<(), ForeignEncoding> {
        if let Some((_, name)) = FOREIGN_MARKS.iter().find(|(mark, _)| start.starts_with(mark)) {
            return Err(ForeignEncoding(name));
        }
        // Without a mark, UTF-16 shows by the zero byte beside each ASCII character.
        let (pairs, _) = start[..start.len().min(SAMPLE_BYTES)].as_chunks::<2>();
        let is_ascii = |byte: u8| byte.is_ascii_graphic() || byte.is_ascii_whitespace();
        let is_mostly_ascii = |low: usize| {
            let count = pairs.iter().filter(|pair| is_ascii(pair[low]) && pair[1 - low] == 0).count();
            count >= 2 && 4 * count >= 3 * pairs.len()
        };
        match !self.delimiters.contains(&0) && (is_mostly_ascii(0) || is_mostly_ascii(1)) {
            true => Err(ForeignEncoding("UTF-16")),
            false => Ok(()),
        }
    }

    /// Returns whether the bytes contain control characters that text does not have, or are far
    /// from UTF-8. Text in a western code page is not: most of it is ASCII.
    fn is_binary(&self, bytes: &[u8]) -> bool {
        let invalid: usize = bytes.utf8_chunks().map(|chunk| chunk.invalid().len()).sum();
        3 * invalid > bytes.len() || has_binary_control(bytes, &self.delimiters)
    }
}

/// Returns whether the bytes contain a control character other than `delimiters` and those of text:
/// bell, layout, the end of a DOS file, escape, and the separators.
fn has_binary_control(bytes: &[u8], delimiters: &[u8]) -> bool {
    bytes.iter().any(|byte| matches!(byte, 0..=6 | 8 | 0x0e..=0x19) && !delimiters.contains(byte))
}

/// Removes the carriage returns at the ends of lines. Those within a line are data.
fn without_returns(lines: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(lines.len());
    for line in lines.split_inclusive(|byte| *byte == b'\n') {
        let length = line.iter().rposition(|byte| !b"\r\n".contains(byte)).map_or(0, |last| last + 1);
        out.extend_from_slice(&line[..length]);
        if length < line.len() {
            out.push(b'\n');
        }
    }
    out
}

/// Converts a complete input that has no line feed, in which carriage returns end the lines.
fn returns_as_line_feeds(lines: &[u8]) -> Vec<u8> {
    lines.iter().map(|byte| if *byte == b'\r' { b'\n' } else { *byte }).collect()
}

impl<R: BufRead> Read for Text<R> {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        while self.ready.fill_buf()?.is_empty() && !self.is_at_end {
            let piece = self.next_piece()?;
            self.ready = io::Cursor::new(self.convert(piece).map_err(io::Error::other)?);
        }
        self.ready.read(buffer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Reads `input` in pieces of at most `piece` bytes, as a pipe delivers them.
    fn read(input: &[u8], delimiters: &[u8], piece: usize) -> Result<Vec<u8>, String> {
        let mut out = Vec::new();
        let mut text = Text::new(io::BufReader::with_capacity(piece, input), delimiters.to_vec());
        text.read_to_end(&mut out).map(|_| out).map_err(|error| error.to_string())
    }

    #[test]
    fn marks_and_line_ends_do_not_change_the_text() {
        let cases: [(&[u8], &[u8], &[u8]); 12] = [
            (b"a\r\n\r\nb:\r\n", b"\n", b"a\n\nb:\n"),
            (b"a\rb\r", b"\n", b"a\nb\n"),
            (b"a\nb\r\nc\r\r\nd\r", b"\n", b"a\nb\nc\nd\n"),
            (b"\xef\xbb\xbfa\r\nb", b"\n", b"a\nb"),
            (b"\xef\xbb\xbf", b"\n", b""),
            (b"\xef\xbb\xbfa;b\r\n;", b";", b"a;b\r\n;"),
            (b"caf\xe9\r\n", b"\n", b"caf\xe9\n"),
            (b"k\x01v\r\n", b"\x01\n", b"k\x01v\n"),
            (b"a\rb\n\xef\xbb\xbf\n", b"\n", b"a\rb\n\xef\xbb\xbf\n"),
            (b"a\r\nb\r\n", b"\r\n", b"a\r\nb\r\n"),
            (b"a\0b\0c\0", b"\0", b"a\0b\0c\0"),
            (b"a\r\n\0\r\n", b"\n\0", b"a\n\0\n"),
        ];
        for (input, delimiters, expected) in cases {
            for piece in [1, 2, 3, 5, 1000] {
                assert_eq!(read(input, delimiters, piece).unwrap(), expected, "{input:?} in pieces of {piece}");
            }
        }
    }

    #[test]
    fn binary_input_is_not_changed() {
        let all: Vec<u8> = (0..=255).chain(*b"\r\n").collect();
        for input in [&all[..], b"\x89PNG\r\n\x1a\n\0\0\0\rIHDR", b"\x80\x81\r\n", b"\xef\xbb\xbf\0\r\n", b"\x08\r"] {
            assert_eq!(read(input, b"\n", 1000).unwrap(), input);
        }
    }

    #[test]
    fn utf_16_is_refused_by_name() {
        for text in ["\u{feff}注文\n", "k:v\r\nl:w\r\n", "{\"value\":\"é\"}"] {
            for order in [u16::to_le_bytes, u16::to_be_bytes] {
                let input: Vec<u8> = text.encode_utf16().flat_map(order).collect();
                for piece in [1, 1000] {
                    assert_eq!(read(&input, b"\n", piece).unwrap_err(), "the input is UTF-16, not UTF-8", "{text}");
                }
            }
        }
        assert_eq!(read(b"\xff\xfe\0\0a\0\0\0", b";", 1).unwrap_err(), "the input is UTF-32, not UTF-8");
    }
}
