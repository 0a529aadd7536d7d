//! Reads numbers, strings, and the names and values of options.

use std::ops::RangeInclusive;

use prost_reflect::prost_types::UninterpretedOption;
use prost_reflect::prost_types::uninterpreted_option::NamePart;

use super::tokens::{ProtoTokens, TokenKind};
use crate::error::Checked;

/// Reads an integer with an optional sign.
pub(super) fn integer(tokens: &mut ProtoTokens<'_>, allowed: RangeInclusive<i32>) -> Checked<i32> {
    let (start, sign) = (tokens.next, if tokens.skip("-") { -1 } else { 1 });
    let token = tokens.take();
    let number = sign * i128::from(unsigned(token.text).ok_or_else(|| token.unexpected("an integer"))?);
    let reason = || start.fault(format_args!("{number} is not from {} to {}", allowed.start(), allowed.end()));
    i32::try_from(number).ok().filter(|number| allowed.contains(number)).ok_or_else(reason)
}

fn unsigned(text: &str) -> Option<u64> {
    match text.as_bytes() {
        [b'0', b'x' | b'X', ..] => u64::from_str_radix(&text[2..], 16).ok(),
        [b'0', ..] => u64::from_str_radix(text, 8).ok(),
        _ => text.parse().ok(),
    }
}

/// Reads one string, or several in a row.
pub(super) fn bytes(tokens: &mut ProtoTokens<'_>) -> Checked<Vec<u8>> {
    if tokens.next.kind != TokenKind::Text {
        return Err(tokens.next.unexpected("a string"));
    }
    let mut all = Vec::new();
    while tokens.next.kind == TokenKind::Text {
        let token = tokens.take();
        unescape(token.text.as_bytes(), &mut all)
            .ok_or_else(|| token.fault("a string has no end, or an invalid escape,"))?;
    }
    Ok(all)
}

/// Reads a string that must be UTF-8.
pub(super) fn text(tokens: &mut ProtoTokens<'_>) -> Checked<String> {
    let start = tokens.next;
    String::from_utf8(bytes(tokens)?).map_err(|_| start.fault("a string is not UTF-8"))
}

/// Appends the content of a literal.
fn unescape(literal: &[u8], out: &mut Vec<u8>) -> Option<()> {
    let (quote, mut rest) = literal.split_first()?;
    loop {
        match *rest.split_off_first()? {
            byte if byte == *quote => return Some(()),
            b'\n' | 0 => return None,
            b'\\' if matches!(rest.first()?, b'0'..=b'7') => out.push(digits(&mut rest, 8, 1..=3)? as u8),
            b'\\' => match *rest.split_off_first()? {
                b'x' | b'X' => out.push(digits(&mut rest, 16, 1..=2)? as u8),
                mark @ (b'u' | b'U') => out.extend(letter(mark, &mut rest)?.encode_utf8(&mut [0; 4]).bytes()),
                mark => out.push(b"\x07\x08\x0c\n\r\t\x0b\\?'\""[b"abfnrtv\\?'\"".iter().position(|it| *it == mark)?]),
            },
            byte => out.push(byte),
        }
    }
}

/// Reads the digits after `\u` or `\U`, and the second half of a surrogate pair.
fn letter(mark: u8, rest: &mut &[u8]) -> Option<char> {
    let first = digits(rest, 16, if mark == b'u' { 4..=4 } else { 8..=8 })?;
    char::from_u32(first).or_else(|| {
        *rest = rest.strip_prefix(b"\\u")?;
        char::decode_utf16([u16::try_from(first).ok()?, digits(rest, 16, 4..=4)? as u16]).next()?.ok()
    })
}

fn digits(rest: &mut &[u8], radix: u32, count: RangeInclusive<usize>) -> Option<u32> {
    let all: Vec<u32> = rest.iter().take(*count.end()).map_while(|byte| char::from(*byte).to_digit(radix)).collect();
    *rest = &rest[all.len()..];
    count.contains(&all.len()).then(|| all.into_iter().fold(0, |number, digit| number * radix + digit))
}

/// Reads `name = value`.
pub(super) fn option(tokens: &mut ProtoTokens<'_>) -> Checked<UninterpretedOption> {
    let mut option = UninterpretedOption::default();
    while option.name.is_empty() || tokens.skip(".") {
        let is_extension = tokens.skip("(");
        let name_part = if is_extension { tokens.dotted_name()? } else { tokens.word()? };
        if is_extension {
            tokens.expect(")")?;
        }
        option.name.push(NamePart { name_part, is_extension });
    }
    tokens.expect("=")?;
    match (tokens.next.kind, tokens.next.text) {
        (TokenKind::Text, _) => option.string_value = Some(bytes(tokens)?),
        (TokenKind::Word, _) => option.identifier_value = Some(tokens.dotted_name()?),
        (_, "{") => option.aggregate_value = Some(enclosed(tokens)?),
        // Confluent's parser allows a list here. No option has such a value, so none is resolved.
        (_, "[") => option.aggregate_value = Some(format!("[{}]", enclosed(tokens)?)),
        _ => number(tokens, &mut option)?,
    }
    Ok(option)
}

fn number(tokens: &mut ProtoTokens<'_>, option: &mut UninterpretedOption) -> Checked<()> {
    let is_negative = tokens.skip("-");
    let token = tokens.take();
    let negative = |number: u64| i64::try_from(-i128::from(number)).ok();
    match unsigned(token.text) {
        Some(number) if !is_negative => option.positive_int_value = Some(number),
        Some(number) if negative(number).is_some() => option.negative_int_value = negative(number),
        _ => {
            let number: f64 = token.text.parse().map_err(|_| token.unexpected("a value"))?;
            option.double_value = Some(if is_negative { -number } else { number });
        }
    }
    Ok(())
}

/// Returns the tokens between a bracket and its counterpart, with spaces between them.
fn enclosed(tokens: &mut ProtoTokens<'_>) -> Checked<String> {
    let (open, mut depth, mut inner) = (tokens.take(), 1, Vec::new());
    let close = if open.text == "{" { "}" } else { "]" };
    loop {
        let token = tokens.take();
        depth += i32::from(token.text == open.text) - i32::from(token.text == close);
        match token.kind {
            TokenKind::End => return Err(open.fault(format_args!("`{}` has no `{close}`", open.text))),
            TokenKind::Text if unescape(token.text.as_bytes(), &mut Vec::new()).is_none() => {
                return Err(token.fault("a string has no end, or an invalid escape,"));
            }
            _ if depth == 0 => return Ok(inner.join(" ")),
            _ => inner.push(token.text),
        }
    }
}
