//! The lines of a printed file, and the declarations that have no fields.

use prost_reflect::{DynamicMessage, EnumDescriptor, FileDescriptor};

use crate::budget::InputBudget;
use crate::error::Checked;
use crate::limits::TOTAL_BYTES_MAX;
use crate::protobuf::names::{ProtoNames, is_identifier};
use crate::protobuf::options::{self, quoted};
use crate::protobuf::syntax::ProtoSyntax;

/// The order of imports, fields, values of enums, and reserved numbers and names.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(in crate::protobuf) enum DeclarationOrder {
    Declared,
    Sorted,
}

/// A text that is being printed.
pub(super) struct ProtoOutput {
    pub(super) names: ProtoNames,
    pub(super) syntax: ProtoSyntax,
    order: DeclarationOrder,
    text: String,
    level: usize,
    bytes: InputBudget,
}

impl ProtoOutput {
    pub(super) fn new(file: &FileDescriptor, syntax: ProtoSyntax, order: DeclarationOrder) -> Self {
        let bytes = InputBudget::new(TOTAL_BYTES_MAX, "bytes for printing a schema");
        Self { names: ProtoNames::new(file), syntax, order, text: String::new(), level: 0, bytes }
    }

    pub(super) fn is_sorted(&self) -> bool {
        self.order == DeclarationOrder::Sorted
    }

    pub(super) fn into_text(self) -> String {
        self.text.trim_end().to_owned() + "\n"
    }

    pub(super) fn line(&mut self, line: &str) -> Checked<()> {
        // Only a sorted text is not counted. It has the same declarations as the counted one.
        self.bytes.spend(if self.is_sorted() { 0 } else { line.len() })?;
        self.text.extend(std::iter::repeat_n("  ", self.level).chain([line, "\n"]));
        Ok(())
    }

    /// Adds an empty line, unless there is one.
    pub(super) fn paragraph(&mut self) {
        if !self.text.ends_with("\n\n") {
            self.text.push('\n');
        }
    }

    /// Starts a block.
    pub(super) fn open(&mut self, head: &str) -> Checked<()> {
        if self.level == 0 {
            self.paragraph();
        }
        self.line(&format!("{head} {{"))?;
        self.level += 1;
        Ok(())
    }

    pub(super) fn close(&mut self) -> Checked<()> {
        self.level -= 1;
        self.line("}")
    }

    pub(super) fn assignments(&self, options: &DynamicMessage, scope: &str) -> Checked<Vec<String>> {
        options::assignments(options, [scope, scope], &self.names)
    }

    pub(super) fn option_lines(&mut self, options: &DynamicMessage, scope: &str) -> Checked<()> {
        self.assignments(options, scope)?.iter().try_for_each(|option| self.line(&format!("option {option};")))
    }

    /// Prints the options of a message or a service, which `protoc` looks up around it.
    pub(super) fn own_option_lines(&mut self, options: &DynamicMessage, full_name: &str) -> Checked<()> {
        let scopes = [full_name, full_name.rsplit_once('.').map_or("", |(outer, _)| outer)];
        options::assignments(options, scopes, &self.names)?
            .iter()
            .try_for_each(|it| self.line(&format!("option {it};")))
    }

    /// Prints one line for each range, whose ends are inclusive. `max` is the highest number.
    pub(super) fn ranges(&mut self, keyword: &str, mut ranges: Vec<(i32, i32)>, max: i32) -> Checked<()> {
        if self.is_sorted() {
            ranges.sort_unstable();
        }
        ranges.into_iter().try_for_each(|(first, last)| match last {
            _ if last == first => self.line(&format!("{keyword} {first};")),
            _ if last == max => self.line(&format!("{keyword} {first} to max;")),
            _ => self.line(&format!("{keyword} {first} to {last};")),
        })
    }

    pub(super) fn reserved_names(&mut self, names: &[String]) -> Checked<()> {
        let mut names: Vec<&String> = names.iter().collect();
        if self.is_sorted() {
            names.sort_unstable();
        }
        let is_edition = self.syntax.is_edition();
        let written =
            |name: &String| if is_edition && is_identifier(name) { name.clone() } else { quoted(name.as_bytes()) };
        names.into_iter().try_for_each(|name| self.line(&format!("reserved {};", written(name))))
    }

    pub(super) fn enumeration(&mut self, declared: &EnumDescriptor) -> Checked<()> {
        let (proto, scope) = (declared.enum_descriptor_proto(), declared.full_name());
        self.open(&format!("enum {}", declared.name()))?;
        self.option_lines(&declared.options(), scope)?;
        self.ranges("reserved", proto.reserved_range.iter().map(|it| (it.start(), it.end())).collect(), i32::MAX)?;
        self.reserved_names(&proto.reserved_name)?;
        let mut values: Vec<_> = proto.value.iter().filter_map(|it| declared.get_value_by_name(it.name())).collect();
        if self.is_sorted() {
            // The first value is the default.
            values[1..].sort_by_key(|value| value.number());
        }
        for value in values {
            let options = bracketed(&self.assignments(&value.options(), scope)?);
            self.line(&format!("{} = {}{options};", value.name(), value.number()))?;
        }
        self.close()
    }
}

/// Returns the options of a field or a value as they follow its number.
pub(super) fn bracketed(assignments: &[String]) -> String {
    if assignments.is_empty() { String::new() } else { format!(" [{}]", assignments.join(", ")) }
}
