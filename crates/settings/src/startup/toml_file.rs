//! Reads a configuration file in TOML.

use toml::Spanned;
use toml::de::{DeTable, DeValue};

use super::pair::SettingSyntax;
use super::providers::ProviderDeclarations;
use crate::files::text;
use crate::resources::overrides::row_of;
use crate::startup::unknown_names;
use crate::{BrokerSettings, ConfigType, StartupError, Valid, registry};

impl ProviderDeclarations {
    /// Adds the declarations in a configuration file in TOML.
    pub fn add_file(&mut self, bytes: &[u8]) {
        let Ok(text) = text::decode(bytes) else { return };
        let Ok(table) = DeTable::parse(&text) else { return };
        let mut found = Vec::new();
        flatten("", table.get_ref(), &mut found);
        for (name, value) in found {
            text_of(&name, value, &text).into_iter().for_each(|value| self.add(&name, &value));
        }
    }
}

impl BrokerSettings {
    /// Applies a configuration file in TOML. `num.partitions = 4`, `"num.partitions" = 4` and
    /// `[num]` with `partitions = 4` are equivalent. `file` is the name of the file for error
    /// messages.
    pub fn load_file(&mut self, file: &str, bytes: &[u8]) -> Result<(), StartupError> {
        let text = text::decode(bytes).map_err(|error| StartupError::not_text(file, error))?;
        let table = DeTable::parse(&text).map_err(|error| {
            let line = line_of(&text, error.span().map_or(0, |span| span.start));
            syntax(file, &text, line, error.message()).at(format!("{file}:{line}"))
        })?;
        let mut found = Vec::new();
        flatten("", table.get_ref(), &mut found);
        found.sort_by_key(|(_, value)| value.span().start);
        for (name, value) in found {
            let place = format!("{file}:{}", line_of(&text, value.span().start));
            text_of(&name, value, &text)
                .and_then(|text| self.apply(SettingSyntax::Toml, &name, &text, &place))
                .map_err(|error| error.at(place))?;
        }
        Ok(())
    }
}

/// Converts a syntax error of the TOML parser. TOML reads `a.b = 1` and `a.b.c = 2` as one key that
/// is both a number and a table, and Kafka has such names.
fn syntax(file: &str, text: &str, line: usize, message: &str) -> StartupError {
    if let Some(format) = other_format(file, text) {
        let hint = "; write TOML, or a server.properties of Apache Kafka with a name that ends in .properties";
        return StartupError::Syntax { message: format!("{format} is not read"), hint };
    }
    if text.lines().nth(line - 1).is_some_and(|line| line.contains(['\u{a0}', '“', '”', '‘', '’'])) {
        let hint = "; the line has a no-break space or a typographic quote";
        return StartupError::Syntax { message: message.to_owned(), hint };
    }
    let clash = message.contains("duplicate key") || message.contains("dotted key");
    let properties = "; if this is a server.properties of Apache Kafka, its name must end in .properties";
    let hint =
        if clash { r#"; where one name begins another, quote them: "max.connections" = 100"# } else { properties };
    StartupError::Syntax { message: message.to_owned(), hint }
}

/// Recognizes the format of a file that is not TOML, by its name or by its first line.
fn other_format(file: &str, text: &str) -> Option<&'static str> {
    let first = text.lines().map(str::trim).find(|line| !line.is_empty() && !line.starts_with('#'))?;
    let has_yaml_name = [".yaml", ".yml"].iter().any(|end| file.to_ascii_lowercase().ends_with(end));
    let has_yaml_key = !first.contains('=') && first.split(' ').next().is_some_and(|word| word.ends_with(':'));
    match first {
        _ if first.starts_with('{') => Some("JSON"),
        _ if has_yaml_name || has_yaml_key || first == "---" => Some("YAML"),
        _ => None,
    }
}

/// Collects the values of the file, each under its full dotted name.
fn flatten<'t, 'i>(prefix: &str, table: &'t DeTable<'i>, found: &mut Vec<(String, &'t Spanned<DeValue<'i>>)>) {
    for (key, value) in table.iter() {
        let name = if prefix.is_empty() { key.get_ref().to_string() } else { format!("{prefix}.{}", key.get_ref()) };
        match value.get_ref() {
            DeValue::Table(inner) if !inner.is_empty() => flatten(&name, inner, found),
            DeValue::Table(_) if is_section(&name) => {}
            _ => found.push((name, value)),
        }
    }
}

/// Returns whether names of settings begin with `name`, so that it can be an empty section.
fn is_section(name: &str) -> bool {
    let begins = |setting: &str| setting.strip_prefix(name).is_some_and(|rest| rest.starts_with('.'));
    unknown_names::typo_of(name).is_none() && registry::broker_settings().any(|row| begins(row.name))
}

/// Converts a value of the file `source` to the text that the setting has in the other forms.
fn text_of(name: &str, value: &Spanned<DeValue<'_>>, source: &str) -> Result<String, StartupError> {
    let shape = |kind| StartupError::Shape { name: name.escape_default().to_string(), kind };
    // TOML has several spellings of a number, such as 1_000 and 1000. As texts, they differ.
    let is_text = row_of(name)
        .is_some_and(|row| matches!(row.kind, ConfigType::String | ConfigType::Password | ConfigType::List));
    let number = |text: String| match is_text && source.get(value.span()) != Some(&text) {
        true => Err(shape("a number in this notation: put the value in quotes")),
        false => Ok(text),
    };
    match value.get_ref() {
        DeValue::String(text) => Ok(text.to_string()),
        DeValue::Integer(digits) => number(match i64::from_str_radix(digits.as_str(), digits.radix()) {
            Ok(number) => number.to_string(),
            Err(_) => source.get(value.span()).unwrap_or_default().to_owned(),
        }),
        DeValue::Float(digits) => number(digits.as_str().to_owned()),
        DeValue::Boolean(truth) => Ok(truth.to_string()),
        DeValue::Array(items) => {
            let items = items.iter().map(|item| text_of(name, item, source)).collect::<Result<Vec<_>, _>>()?;
            match separator(name) {
                None if items.len() > 1 => Err(shape("an array: it has one value")),
                separator => Ok(items.join(separator.unwrap_or_default())),
            }
        }
        DeValue::Datetime(_) => Err(shape("a date")),
        DeValue::Table(_) if row_of(name).is_some() => Err(shape("a table")),
        // `flatten` passes only empty tables. An error reports a section whose name is misspelt.
        DeValue::Table(_) => Err(StartupError::unknown(name)),
    }
}

/// Returns the text between the values of a setting that can have several. Subjects of certificates
/// contain commas, so principals are separated by semicolons.
fn separator(name: &str) -> Option<&'static str> {
    let Some(row) = row_of(name) else { return Some(",") };
    match (row.name, row.kind, row.valid) {
        ("audit.excluded.principals" | "audit.operators" | "cluster.ssl.principals", ..) | (.., Valid::Principals) => {
            Some(";")
        }
        ("ssl.principal.mapping.rules", ..) | (_, ConfigType::List, _) | (.., Valid::AddressLimits) => Some(","),
        _ => None,
    }
}

fn line_of(text: &str, at: usize) -> usize {
    text.bytes().take(at).filter(|&byte| byte == b'\n').count() + 1
}
