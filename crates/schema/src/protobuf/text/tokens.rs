//! Splits a text without comments into tokens.

use crate::error::{Checked, InputFault, excerpt};
use crate::text::string_end;

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TokenKind {
    Word,
    Number,
    Text,
    /// Any other character.
    Symbol,
    End,
}

#[derive(Clone, Copy)]
pub(super) struct ProtoToken<'a> {
    pub(super) kind: TokenKind,
    pub(super) text: &'a str,
    pub(super) follows_space: bool,
    /// The line and the column, both from 0.
    pub(super) position: [i32; 2],
}

impl ProtoToken<'_> {
    /// Returns a fault at this token.
    pub(super) fn fault(&self, reason: impl std::fmt::Display) -> InputFault {
        InputFault::new(format!("{reason} at line {} column {}", self.position[0] + 1, self.position[1] + 1))
    }

    /// Returns the fault that this token is not `wanted`.
    pub(super) fn unexpected(&self, wanted: &str) -> InputFault {
        match self.kind {
            TokenKind::End => self.fault(format_args!("expected {wanted}, but the text ends")),
            _ => self.fault(format_args!("expected {wanted}, but found `{}`", excerpt(self.text))),
        }
    }
}

/// The tokens of a text that have not been read yet.
#[derive(Clone, Copy)]
pub(super) struct ProtoTokens<'a> {
    pub(super) next: ProtoToken<'a>,
    /// The text after `next`, and its position.
    rest: &'a str,
    position: [i32; 2],
}

impl<'a> ProtoTokens<'a> {
    pub(super) fn new(text: &'a str) -> Self {
        let next = ProtoToken { kind: TokenKind::End, text: "", follows_space: false, position: [0, 0] };
        let mut tokens = ProtoTokens { next, rest: text, position: [0, 0] };
        tokens.take();
        tokens
    }

    pub(super) fn take(&mut self) -> ProtoToken<'a> {
        let spaces = self.advance(self.rest.len() - self.rest.trim_start().len());
        let (bytes, position) = (self.rest.as_bytes(), self.position);
        let is_in_word = |byte: &&u8| byte.is_ascii_alphanumeric() || **byte == b'_';
        let (kind, length) = match bytes {
            [] => (TokenKind::End, 0),
            [b'0'..=b'9', ..] | [b'.', b'0'..=b'9', ..] => (TokenKind::Number, number_length(bytes)),
            [first, ..] if is_in_word(&first) => (TokenKind::Word, bytes.iter().take_while(is_in_word).count()),
            [b'"' | b'\'', ..] => (TokenKind::Text, self.rest.ceil_char_boundary(string_end(bytes, 0))),
            _ => (TokenKind::Symbol, self.rest.ceil_char_boundary(1)),
        };
        let token = ProtoToken { kind, text: self.advance(length), follows_space: !spaces.is_empty(), position };
        std::mem::replace(&mut self.next, token)
    }

    fn advance(&mut self, bytes: usize) -> &'a str {
        let (taken, rest) = self.rest.split_at(bytes);
        for letter in taken.chars() {
            let [line, column] = self.position;
            self.position = if letter == '\n' { [line + 1, 0] } else { [line, column + 1] };
        }
        self.rest = rest;
        taken
    }

    /// Returns the token after the next one.
    pub(super) fn second(&self) -> ProtoToken<'a> {
        let mut ahead = *self;
        ahead.take();
        ahead.next
    }

    /// Takes the next token if it is this word or symbol.
    pub(super) fn skip(&mut self, text: &str) -> bool {
        let is_next = self.next.text == text;
        if is_next {
            self.take();
        }
        is_next
    }

    pub(super) fn expect(&mut self, text: &str) -> Checked<()> {
        if self.skip(text) { Ok(()) } else { Err(self.next.unexpected(&format!("`{text}`"))) }
    }

    pub(super) fn word(&mut self) -> Checked<String> {
        match self.take() {
            token if token.kind == TokenKind::Word => Ok(token.text.to_owned()),
            token => Err(token.unexpected("a name")),
        }
    }

    /// Reads words with dots between them, and perhaps one in front.
    pub(super) fn dotted_name(&mut self) -> Checked<String> {
        let mut name = if self.skip(".") { ".".to_owned() } else { String::new() } + &self.word()?;
        while self.skip(".") {
            name = name + "." + &self.word()?;
        }
        Ok(name)
    }
}

/// A number includes the letters after it, so that `1a` is one invalid token.
fn number_length(bytes: &[u8]) -> usize {
    let is_hex = matches!(bytes, [b'0', b'x' | b'X', ..]);
    let continues = |pair: &[u8]| match pair {
        [b'e' | b'E', b'+' | b'-'] => !is_hex,
        _ => pair[1].is_ascii_alphanumeric() || matches!(pair[1], b'.' | b'_'),
    };
    1 + bytes.windows(2).take_while(|pair| continues(pair)).count()
}
