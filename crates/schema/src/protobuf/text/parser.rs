//! The state of parsing, and the parts that files and messages share: options, ranges and enums.

use prost_reflect::prost_types::enum_descriptor_proto::EnumReservedRange;
use prost_reflect::prost_types::source_code_info::Location;
use prost_reflect::prost_types::{EnumDescriptorProto, EnumValueDescriptorProto, UninterpretedOption};

use super::constants::{integer, option, text};
use super::tokens::{ProtoTokens, TokenKind};
use crate::error::Checked;
use crate::protobuf::syntax::ProtoSyntax;

/// Adds options to a declaration. Each kind of declaration has its own type of options.
macro_rules! add_options {
    ($declaration:expr, $options:expr) => {
        for option in $options {
            $declaration.options.get_or_insert_default().uninterpreted_option.push(option);
        }
    };
}
pub(super) use add_options;

pub(super) struct ProtoParser<'a> {
    pub(super) tokens: ProtoTokens<'a>,
    pub(super) syntax: ProtoSyntax,
    /// The numbers of fields and the positions in lists that lead to the current declaration.
    pub(super) path: Vec<i32>,
    pub(super) locations: Vec<Location>,
    pub(super) custom_options: Vec<String>,
}

impl ProtoParser<'_> {
    /// Skips `export` or `local` before a message or an enum. They have no effect on data.
    pub(super) fn skip_visibility(&mut self) {
        let is_modifier =
            self.syntax == ProtoSyntax::Edition2024 && matches!(self.tokens.next.text, "export" | "local");
        if is_modifier && matches!(self.tokens.second().text, "message" | "enum") {
            self.tokens.take();
        }
    }

    /// Parses the item `index` of the list with the field number `list`, and notes its position.
    pub(super) fn located<T>(
        &mut self,
        [list, index]: [usize; 2],
        parse: impl FnOnce(&mut Self) -> Checked<T>,
    ) -> Checked<T> {
        self.path.extend([list as i32, index as i32]);
        self.note_position(None);
        let parsed = parse(self);
        self.path.truncate(self.path.len() - 2);
        parsed
    }

    /// Notes that the current declaration, or its field with the number `part`, begins here.
    pub(super) fn note_position(&mut self, part: Option<i32>) {
        let path = self.path.iter().copied().chain(part).collect();
        self.locations.push(Location { path, span: self.tokens.next.position.into(), ..Location::default() });
    }

    /// Calls `statement` for each statement between braces.
    pub(super) fn block(&mut self, statement: &mut dyn FnMut(&mut Self) -> Checked<()>) -> Checked<()> {
        self.tokens.expect("{")?;
        while !self.tokens.skip("}") {
            if !self.tokens.skip(";") {
                statement(self)?;
            }
        }
        Ok(())
    }

    pub(super) fn option_statement(&mut self) -> Checked<UninterpretedOption> {
        self.tokens.expect("option")?;
        let option = self.option()?;
        self.tokens.expect(";").map(|()| option)
    }

    /// Reads the options in brackets after a declaration, if it has any.
    pub(super) fn bracketed_options(&mut self) -> Checked<Vec<UninterpretedOption>> {
        let mut options = Vec::new();
        if self.tokens.skip("[") {
            while options.is_empty() || self.tokens.skip(",") {
                options.push(self.option()?);
            }
            self.tokens.expect("]")?;
        }
        Ok(options)
    }

    fn option(&mut self) -> Checked<UninterpretedOption> {
        let option = option(&mut self.tokens)?;
        self.custom_options.extend(option.name.iter().filter(|it| it.is_extension).map(|it| it.name_part.clone()));
        Ok(option)
    }

    /// Reads a keyword and the name after it.
    pub(super) fn declared_name(&mut self) -> Checked<Option<String>> {
        self.tokens.take();
        self.tokens.word().map(Some)
    }

    /// Reads ranges of numbers from `min` on. Their ends are inclusive, and `max` is the word's
    /// value.
    pub(super) fn ranges(&mut self, min: i32, max: i32) -> Checked<Vec<(i32, i32)>> {
        // A MessageSet has numbers beyond those of other messages.
        let (allowed, mut ranges) = (min..=max.max(i32::MAX - 1), Vec::new());
        while ranges.is_empty() || self.tokens.skip(",") {
            let first = integer(&mut self.tokens, allowed.clone())?;
            ranges.push(match self.tokens.skip("to") {
                true if self.tokens.skip("max") => (first, max),
                true => (first, integer(&mut self.tokens, allowed.clone())?),
                false => (first, first),
            });
        }
        Ok(ranges)
    }

    /// Reads a statement `reserved`. Adds its names to `names`, and returns its ranges.
    pub(super) fn reserved(&mut self, names: &mut Vec<String>, min: i32, max: i32) -> Checked<Vec<(i32, i32)>> {
        self.tokens.expect("reserved")?;
        let has_names = matches!(self.tokens.next.kind, TokenKind::Text | TokenKind::Word);
        let ranges = if has_names { Vec::new() } else { self.ranges(min, max)? };
        let before = names.len();
        while has_names && (names.len() == before || self.tokens.skip(",")) {
            let is_word = self.syntax.is_edition() && self.tokens.next.kind == TokenKind::Word;
            names.push(if is_word { self.tokens.word()? } else { text(&mut self.tokens)? });
        }
        self.tokens.expect(";").map(|()| ranges)
    }

    pub(super) fn enumeration(&mut self) -> Checked<EnumDescriptorProto> {
        let mut declared = EnumDescriptorProto { name: self.declared_name()?, ..EnumDescriptorProto::default() };
        self.block(&mut |parser| {
            match parser.tokens.next.text {
                "option" => add_options!(declared, [parser.option_statement()?]),
                "reserved" => {
                    let ranges = parser.reserved(&mut declared.reserved_name, i32::MIN, i32::MAX)?.into_iter();
                    let range = |(start, end)| EnumReservedRange { start: Some(start), end: Some(end) };
                    declared.reserved_range.extend(ranges.map(range));
                }
                _ => declared.value.push(parser.located([2, declared.value.len()], Self::enum_value)?),
            }
            Ok(())
        })?;
        Ok(declared)
    }

    fn enum_value(&mut self) -> Checked<EnumValueDescriptorProto> {
        let name = Some(self.tokens.word()?);
        self.tokens.expect("=")?;
        let number = Some(integer(&mut self.tokens, i32::MIN..=i32::MAX)?);
        let mut value = EnumValueDescriptorProto { name, number, options: None };
        add_options!(value, self.bracketed_options()?);
        self.tokens.expect(";").map(|()| value)
    }
}
