//! Parses the statements of a file, its enums and its services.

use prost_reflect::prost_types::enum_descriptor_proto::EnumReservedRange;
use prost_reflect::prost_types::source_code_info::Location;
use prost_reflect::prost_types::{
    EnumDescriptorProto, EnumValueDescriptorProto, FileDescriptorProto, MethodDescriptorProto, ServiceDescriptorProto,
    SourceCodeInfo, UninterpretedOption,
};

use super::constants::{integer, option, text};
use super::messages::DeclarationScope;
use super::tokens::{ProtoTokens, TokenKind};
use crate::error::{Checked, excerpt};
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

/// A file as its text declares it.
pub(in crate::protobuf) struct ParsedFile {
    /// It has the positions of the declarations, and no syntax.
    pub(in crate::protobuf) descriptor: FileDescriptorProto,
    pub(in crate::protobuf) syntax: ProtoSyntax,
    /// The names in parentheses of all its options.
    pub(in crate::protobuf) custom_options: Vec<String>,
}

/// Parses a text without comments.
pub(in crate::protobuf) fn parse(text: &str) -> Checked<ParsedFile> {
    let mut tokens = ProtoTokens::new(text);
    let syntax = syntax(&mut tokens)?;
    let mut parser =
        ProtoParser { tokens, syntax, path: Vec::new(), locations: Vec::new(), custom_options: Vec::new() };
    let mut file = FileDescriptorProto::default();
    while parser.tokens.next.kind != TokenKind::End {
        parser.statement(&mut file)?;
    }
    file.source_code_info = Some(SourceCodeInfo { location: parser.locations });
    Ok(ParsedFile { descriptor: file, syntax, custom_options: parser.custom_options })
}

fn syntax(tokens: &mut ProtoTokens<'_>) -> Checked<ProtoSyntax> {
    let keyword = tokens.next;
    if !tokens.skip("syntax") && !tokens.skip("edition") {
        return Ok(ProtoSyntax::Proto2);
    }
    tokens.expect("=")?;
    let name = text(tokens)?;
    tokens.expect(";")?;
    let unknown = || keyword.fault(format_args!("the {} `{}` is unknown", keyword.text, excerpt(&name)));
    ProtoSyntax::EACH.into_iter().find(|syntax| syntax.statement() == [keyword.text, &name]).ok_or_else(unknown)
}

pub(super) struct ProtoParser<'a> {
    pub(super) tokens: ProtoTokens<'a>,
    pub(super) syntax: ProtoSyntax,
    /// The numbers of fields and the positions in lists that lead to the current declaration.
    pub(super) path: Vec<i32>,
    locations: Vec<Location>,
    custom_options: Vec<String>,
}

impl ProtoParser<'_> {
    fn statement(&mut self, file: &mut FileDescriptorProto) -> Checked<()> {
        self.skip_visibility();
        let keyword = self.tokens.next;
        match keyword.text {
            ";" => self.tokens.expect(";")?,
            "package" if file.package.is_some() => return Err(keyword.fault("the file has a second package")),
            "package" => {
                self.tokens.take();
                file.package = Some(self.tokens.dotted_name()?);
                self.tokens.expect(";")?;
            }
            "import" => self.import(file)?,
            "option" => add_options!(file, [self.option_statement()?]),
            "message" => file.message_type.push(self.located([4, file.message_type.len()], Self::message)?),
            "enum" => file.enum_type.push(self.located([5, file.enum_type.len()], Self::enumeration)?),
            "service" => file.service.push(self.located([6, file.service.len()], Self::service)?),
            "extend" => self.extend(DeclarationScope::of_file(file))?,
            _ => return Err(keyword.unexpected("message, enum, import, option, package, extend or service")),
        }
        Ok(())
    }

    /// Skips `export` or `local` before a message or an enum. They have no effect on data.
    pub(super) fn skip_visibility(&mut self) {
        let is_modifier =
            self.syntax == ProtoSyntax::Edition2024 && matches!(self.tokens.next.text, "export" | "local");
        if is_modifier && matches!(self.tokens.second().text, "message" | "enum") {
            self.tokens.take();
        }
    }

    fn import(&mut self, file: &mut FileDescriptorProto) -> Checked<()> {
        self.tokens.take();
        let index = file.dependency.len() as i32;
        if self.tokens.skip("public") {
            file.public_dependency.push(index);
        } else if self.tokens.skip("weak") {
            file.weak_dependency.push(index);
        } else if self.syntax == ProtoSyntax::Edition2024 {
            self.tokens.skip("option");
        }
        file.dependency.push(text(&mut self.tokens)?);
        self.tokens.expect(";")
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

    /// Reads ranges of numbers from `min` on. Their ends are inclusive, and `max` is the word's value.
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

    fn service(&mut self) -> Checked<ServiceDescriptorProto> {
        let mut service = ServiceDescriptorProto { name: self.declared_name()?, ..ServiceDescriptorProto::default() };
        self.block(&mut |parser| {
            match parser.tokens.next.text {
                "option" => add_options!(service, [parser.option_statement()?]),
                "rpc" => service.method.push(parser.located([2, service.method.len()], Self::method)?),
                _ => return Err(parser.tokens.next.unexpected("rpc or option")),
            }
            Ok(())
        })?;
        Ok(service)
    }

    fn method(&mut self) -> Checked<MethodDescriptorProto> {
        let mut method = MethodDescriptorProto { name: self.declared_name()?, ..MethodDescriptorProto::default() };
        (method.client_streaming, method.input_type) = self.argument()?;
        self.tokens.expect("returns")?;
        (method.server_streaming, method.output_type) = self.argument()?;
        if !self.tokens.skip(";") {
            self.block(&mut |parser| {
                add_options!(method, [parser.option_statement()?]);
                Ok(())
            })?;
        }
        Ok(method)
    }

    /// Returns whether an argument or a result is a stream, and its type.
    fn argument(&mut self) -> Checked<(Option<bool>, Option<String>)> {
        self.tokens.expect("(")?;
        let argument = (self.tokens.skip("stream").then_some(true), Some(self.tokens.dotted_name()?));
        self.tokens.expect(")").map(|()| argument)
    }
}
