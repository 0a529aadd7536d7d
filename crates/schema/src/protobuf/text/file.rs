//! Parses the statements of a file, and its services.

use prost_reflect::prost_types::{FileDescriptorProto, MethodDescriptorProto, ServiceDescriptorProto, SourceCodeInfo};

use super::constants::text;
use super::messages::DeclarationScope;
use super::parser::{ProtoParser, add_options};
use super::tokens::{ProtoTokens, TokenKind};
use crate::error::{Checked, excerpt};
use crate::protobuf::syntax::ProtoSyntax;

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
