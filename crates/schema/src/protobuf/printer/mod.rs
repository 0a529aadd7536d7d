//! Prints a linked file as a `.proto` text.
//!
//! The text depends only on the descriptor, so it has no comments. Messages keep their order,
//! because records name them by their indexes. `messages` prints messages and fields, this module
//! prints the file, and `output` holds the lines and prints what has no fields. `style` checks
//! the style of names.

mod messages;
mod output;
mod style;

use prost_reflect::ServiceDescriptor;

use self::messages::{ScopeContent, print_scope};
pub(super) use self::output::DeclarationOrder;
use self::output::ProtoOutput;
use super::linker::LinkedFile;
use super::options::quoted;
use super::syntax::ProtoSyntax;
use crate::error::Checked;

/// Returns the text of `linked`.
pub(super) fn print(linked: &LinkedFile, order: DeclarationOrder) -> Checked<String> {
    let (file, [keyword, version]) = (linked.described(), linked.syntax.statement());
    let (package, mut out) = (file.package_name(), ProtoOutput::new(file, linked.syntax, order));
    out.line(&format!("{keyword} = \"{version}\";"))?;
    if !package.is_empty() {
        out.line(&format!("package {package};"))?;
    }
    out.paragraph();
    print_imports(&mut out, linked)?;
    out.paragraph();
    out.option_lines(&file.options(), package)?;
    // `protoc` leaves this option out of descriptors, but refuses the text without it.
    let sets_style = |option: &String| option.starts_with("features ") && option.contains("enforce_naming_style");
    if linked.syntax == ProtoSyntax::Edition2024
        && !style::file_conforms(file.file_descriptor_proto())
        && !out.assignments(&file.options(), package)?.iter().any(sets_style)
    {
        out.line("option features.enforce_naming_style = STYLE_LEGACY;")?;
    }
    print_scope(&mut out, ScopeContent::of_file(file))?;
    file.services().try_for_each(|service| print_service(&mut out, &service))?;
    Ok(out.into_text())
}

fn print_imports(out: &mut ProtoOutput, LinkedFile { imports, .. }: &LinkedFile) -> Checked<()> {
    let mut lines: Vec<(&String, &str)> = imports.dependency.iter().map(|path| (path, "")).collect();
    imports.weak_dependency.iter().for_each(|index| lines[*index as usize].1 = "weak ");
    imports.public_dependency.iter().for_each(|index| lines[*index as usize].1 = "public ");
    if out.is_sorted() {
        lines.sort_unstable();
    }
    lines.iter().try_for_each(|(path, kind)| out.line(&format!("import {kind}{};", quoted(path.as_bytes()))))
}

fn print_service(out: &mut ProtoOutput, service: &ServiceDescriptor) -> Checked<()> {
    let scope = service.full_name();
    out.open(&format!("service {}", service.name()))?;
    out.own_option_lines(&service.options(), scope)?;
    for method in service.methods() {
        let declared = method.method_descriptor_proto();
        let argument = |is_stream: bool, name: &str| {
            format!("({}{})", if is_stream { "stream " } else { "" }, out.names.of_symbol(name, [scope, scope]))
        };
        let input = argument(declared.client_streaming(), declared.input_type());
        let output = argument(declared.server_streaming(), declared.output_type());
        let head = format!("rpc {}{input} returns {output}", method.name());
        if out.assignments(&method.options(), scope)?.is_empty() {
            out.line(&format!("{head};"))?;
        } else {
            out.open(&head)?;
            out.option_lines(&method.options(), scope)?;
            out.close()?;
        }
    }
    out.close()
}
