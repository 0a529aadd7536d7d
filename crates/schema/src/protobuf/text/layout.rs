//! Prints the tokens of a valid text with one statement in each line.

use super::tokens::{ProtoToken, ProtoTokens, TokenKind};

/// Returns the tokens of `text`, which has no comments, with spaces that depend only on them.
pub(in crate::protobuf) fn laid_out(text: &str) -> String {
    let (mut tokens, mut out) = (ProtoTokens::new(text), String::new());
    // The previous token of the statement, and the open blocks and brackets.
    let (mut previous, mut blocks, mut brackets) = (None::<ProtoToken<'_>>, 0_usize, 0_usize);
    let mut is_in_option = false;
    while tokens.next.kind != TokenKind::End {
        let token = tokens.take();
        is_in_option |= previous.is_none() && token.text == "option";
        let is_in_value = brackets > 0 || is_in_option;
        let ends_line = brackets == 0 && (token.text == ";" || (!is_in_value && matches!(token.text, "{" | "}")));
        match token.text {
            "}" if !is_in_value => blocks = blocks.saturating_sub(1),
            "{" if !is_in_value => {}
            "{" | "[" => brackets += 1,
            "}" | "]" => brackets = brackets.saturating_sub(1),
            _ => {}
        }
        match previous {
            None if blocks == 0 && matches!(token.text, "message" | "enum" | "service" | "extend") => out.push('\n'),
            None => out.push_str(&"  ".repeat(blocks)),
            Some(previous) => out.extend(are_apart(previous, token).then_some(' ')),
        }
        out.push_str(token.text);
        previous = (!ends_line).then_some(token);
        if ends_line {
            out.push('\n');
            (blocks, is_in_option) = (blocks + usize::from(token.text == "{"), false);
        }
    }
    out.trim_start().to_owned()
}

fn are_apart(left: ProtoToken<'_>, right: ProtoToken<'_>) -> bool {
    match (left.text, right.text) {
        // A dot and a digit would be one token, and so would two slashes.
        (".", _) => right.kind == TokenKind::Number,
        ("/", "/" | "*") => true,
        ("(" | "[" | "<" | "-" | "/", _) | (_, ";" | "," | ")" | "]" | ">" | ":" | "/") | ("map", "<") => false,
        // Only the space tells `optional .a.B` from a name that begins with `optional`.
        (_, ".") => right.follows_space || left.kind == TokenKind::Number,
        _ => true,
    }
}
