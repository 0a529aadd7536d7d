//! The language of `.proto` files: proto2, proto3, and the editions 2023 and 2024.
//!
//! `tokens` splits a text, and `constants` reads numbers, strings and options. With a `parser`,
//! `file` and `messages` build a descriptor whose names and options are not resolved yet. `layout`
//! prints the tokens again.

mod constants;
mod file;
mod layout;
mod messages;
mod parser;
mod tokens;

pub(super) use self::file::{ParsedFile, parse};
pub(super) use self::layout::laid_out;
