//! Finds a text in JSON that spells some of its characters as escapes.

/// The levels of JSON inside strings of JSON that are searched.
const LEVELS_MAX: usize = 3;

/// Returns whether `accepts` is true for `bytes`, as they are or without their escapes.
pub(crate) fn in_any_spelling(bytes: &[u8], accepts: impl Fn(&[u8]) -> bool) -> bool {
    accepts(bytes)
        || std::iter::successors(unescaped(bytes), |it| unescaped(it)).take(LEVELS_MAX).any(|it| accepts(&it))
}

/// Replaces JSON's escapes. Returns `None` if there are none.
fn unescaped(bytes: &[u8]) -> Option<Vec<u8>> {
    let mut next = Some(memchr::memchr(b'\\', bytes)?);
    let (mut out, mut rest) = (Vec::with_capacity(bytes.len()), bytes);
    while let Some(at) = next {
        let (letter, length) = escape(&rest[at..]).unwrap_or(('\\', 1));
        out.extend_from_slice(&rest[..at]);
        out.extend_from_slice(letter.encode_utf8(&mut [0; 4]).as_bytes());
        rest = &rest[at + length..];
        next = memchr::memchr(b'\\', rest);
    }
    out.extend_from_slice(rest);
    (out.len() < bytes.len()).then_some(out)
}

/// Returns the character of the escape with which `bytes` begin, and the length of the escape.
fn escape(bytes: &[u8]) -> Option<(char, usize)> {
    let unit = |at: usize| {
        let digits = bytes.get(at..at + 6)?.strip_prefix(b"\\u")?;
        digits.iter().try_fold(0, |unit: u16, digit| Some(unit << 4 | char::from(*digit).to_digit(16)? as u16))
    };
    match b"\"\\/bfnrt".iter().position(|mark| Some(mark) == bytes.get(1)) {
        Some(place) => Some((b"\"\\/\x08\x0c\n\r\t"[place].into(), 2)),
        None => {
            let letter = char::decode_utf16([unit(0)?].into_iter().chain(unit(6))).next()?.ok()?;
            Some((letter, 6 * letter.len_utf16()))
        }
    }
}
