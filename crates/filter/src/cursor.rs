//! Reads the words, symbols and quoted texts of a filter. White space before them is skipped.

use ailurus_base::text::escaped;

use crate::error::ParseFilterError;

/// The number of characters that an error quotes.
const QUOTED_CHARS_MAX: usize = 24;

/// The meaning of a backslash in a quoted text.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Backslashes {
    /// It begins an escape such as `\n`.
    Decoded,
    /// It is left to the syntax of regular expressions.
    Kept,
}

/// A position in the text of a filter.
#[derive(Clone, Copy)]
pub(crate) struct FilterCursor<'a> {
    text: &'a str,
    at: usize,
}

fn is_in_word(c: char) -> bool {
    c.is_alphanumeric() || matches!(c, '_' | '-' | '$' | '@')
}

impl<'a> FilterCursor<'a> {
    /// Creates a cursor at the byte `at`, which must begin a character.
    pub(crate) fn new(text: &'a str, at: usize) -> Self {
        FilterCursor { text, at }
    }

    fn rest(&self) -> &'a str {
        &self.text[self.at..]
    }

    /// Skips white space, and returns the position for a later error about what follows.
    pub(crate) fn mark(&mut self) -> Self {
        self.at = self.text.len() - self.rest().trim_start().len();
        *self
    }

    pub(crate) fn is_at_end(&mut self) -> bool {
        self.mark().rest().is_empty()
    }

    /// Consumes `symbol` if it is next.
    pub(crate) fn symbol(&mut self, symbol: &str) -> bool {
        let is_next = self.mark().rest().starts_with(symbol);
        self.at += if is_next { symbol.len() } else { 0 };
        is_next
    }

    /// Consumes the next word if it is `keyword`, in upper or lower case.
    pub(crate) fn keyword(&mut self, keyword: &str) -> bool {
        let mut ahead = *self;
        let is_next = ahead.word().eq_ignore_ascii_case(keyword);
        if is_next {
            *self = ahead;
        }
        is_next
    }

    /// Consumes a word, which may be empty.
    pub(crate) fn word(&mut self) -> &'a str {
        self.take(is_in_word)
    }

    /// Consumes a word that may also contain the characters of numbers and of names of headers.
    pub(crate) fn long_word(&mut self) -> &'a str {
        self.take(|c| is_in_word(c) || matches!(c, '.' | '+' | ':' | '/'))
    }

    /// Consumes everything up to white space or a parenthesis.
    pub(crate) fn bare_word(&mut self) -> &'a str {
        self.take(|c| !c.is_whitespace() && !matches!(c, '(' | ')'))
    }

    /// Returns the text from this position to a later one.
    pub(crate) fn text_until(self, end: Self) -> &'a str {
        &self.text[self.at..end.at]
    }

    fn take(&mut self, belongs: impl Fn(char) -> bool) -> &'a str {
        let rest = self.mark().rest();
        let length = rest.find(|c| !belongs(c)).unwrap_or(rest.len());
        self.at += length;
        &rest[..length]
    }

    fn next_char(&mut self) -> Option<char> {
        let next = self.rest().chars().next()?;
        self.at += next.len_utf8();
        Some(next)
    }

    /// Consumes a text in single or double quotes, if one is next.
    pub(crate) fn quoted(&mut self, backslashes: Backslashes) -> Result<Option<String>, ParseFilterError> {
        let start = self.mark();
        let Some(quote) = self.rest().chars().next().filter(|c| matches!(c, '"' | '\'')) else { return Ok(None) };
        self.at += 1;
        let mut text = String::new();
        loop {
            let before = *self;
            match self.next_char() {
                None => return Err(start.error(format!("expected a closing {quote} for the text that begins here"))),
                Some(c) if c == quote => return Ok(Some(text)),
                Some('\\') if backslashes == Backslashes::Kept => {
                    text.extend(['\\'].into_iter().chain(self.next_char()))
                }
                Some('\\') => {
                    let wrong = || before.expected(r#"one of the escapes \\ \" \' \n \r \t \u{1b}"#);
                    text.push(self.escape().ok_or_else(wrong)?);
                }
                Some(c) => text.push(c),
            }
        }
    }

    /// Consumes what follows a backslash, and returns the character that it stands for.
    fn escape(&mut self) -> Option<char> {
        match self.next_char()? {
            c @ ('\\' | '"' | '\'') => Some(c),
            'n' => Some('\n'),
            'r' => Some('\r'),
            't' => Some('\t'),
            'u' => {
                let (digits, _) = self.rest().strip_prefix('{')?.split_once('}')?;
                self.at += digits.len() + "{}".len();
                char::from_u32(u32::from_str_radix(digits, 16).ok()?)
            }
            _ => None,
        }
    }

    /// Returns an error at this position.
    pub(crate) fn error(self, reason: String) -> ParseFilterError {
        ParseFilterError { position: self.text[..self.at].chars().count() + 1, reason: escaped(&reason).into_owned() }
    }

    /// Returns the error that something else than `wanted` is next.
    pub(crate) fn expected(mut self, wanted: &str) -> ParseFilterError {
        let found = match self.mark().rest().split_whitespace().next() {
            Some(next) => format!("`{}`", next.chars().take(QUOTED_CHARS_MAX).collect::<String>()),
            None => "the end".to_owned(),
        };
        self.error(format!("expected {wanted}, found {found}"))
    }
}
