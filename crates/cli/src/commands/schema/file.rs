//! A schema in a file of the user, with the flags that say how to read it.

use ailurus_registry_client::{Registry, SchemaReference, SchemaSource, context_of, qualified};
use ailurus_schema::SchemaFormat;
use clap::{Args, ValueEnum};

use crate::args::client_options::read_text;
use crate::args::subjects::parse_number;
use crate::output::error::CommandError;

/// The flags that describe the schema in a file.
#[derive(Debug, Args)]
pub(super) struct SchemaFileFlags {
    /// The language of the file [default: by the ending .avsc or .proto, else that of the subject].
    #[arg(long = "type", value_enum, value_name = "TYPE", ignore_case = true, requires = "file")]
    language: Option<SchemaTypeArg>,
    /// A registered schema that the file uses under NAME, by default in its latest version. May be
    /// repeated.
    #[arg(long, value_name = "NAME=SUBJECT[@VERSION]", value_parser = parse_reference, requires = "file")]
    reference: Vec<ReferenceArg>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum SchemaTypeArg {
    Avro,
    Protobuf,
    Json,
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct ReferenceArg {
    name: String,
    subject: String,
    version: Option<i32>,
}

impl SchemaFileFlags {
    /// Reads the schema for `subject` from a file, or for `-` from standard input.
    pub(super) async fn read(
        &self,
        registry: &Registry,
        subject: &str,
        file: &str,
    ) -> Result<SchemaSource, CommandError> {
        let text = read_text(if file == "-" { "/dev/stdin" } else { file })?;
        if text.trim().is_empty() {
            return Err(CommandError::usage(format!("{} is empty", shown(file))));
        }
        let format = self.format(registry, subject, file).await?;
        let mut references = Vec::new();
        for ReferenceArg { name, subject: referenced, version } in self.reference.iter().cloned() {
            let stored = registry.stored(&qualified(context_of(subject), &referenced), version).await;
            let version = stored.map_err(|failure| failure.about(&format!("the reference {name}")))?.version;
            references.push(SchemaReference { name, subject: referenced, version });
        }
        Ok(SchemaSource::new(format, text, references))
    }

    async fn format(&self, registry: &Registry, subject: &str, file: &str) -> Result<SchemaFormat, CommandError> {
        let ending = file.rsplit_once('.').map(|(_, ending)| ending.to_ascii_lowercase());
        Ok(match (self.language, ending.as_deref()) {
            (Some(SchemaTypeArg::Avro), _) | (None, Some("avsc")) => SchemaFormat::Avro,
            (Some(SchemaTypeArg::Protobuf), _) | (None, Some("proto")) => SchemaFormat::Protobuf,
            (Some(SchemaTypeArg::Json), _) => SchemaFormat::Json,
            // Avro is also kept in files with the ending .json, and some texts are valid in both.
            (None, _) => match registry.stored(subject, None).await {
                Err(failure) if failure.status() == 404 => {
                    return Err(CommandError::usage(format!("the language of {} is unknown", shown(file)))
                        .hint("add --type avro, --type protobuf or --type json"));
                }
                latest => latest?.source.format,
            },
        })
    }
}

/// Returns the name of a file for messages.
pub(super) fn shown(file: &str) -> &str {
    if file == "-" { "standard input" } else { file }
}

fn parse_reference(text: &str) -> Result<ReferenceArg, String> {
    let (name, target) = text.split_once('=').unwrap_or_default();
    let (subject, version) = match target.rsplit_once('@') {
        Some((subject, "latest")) => (subject, None),
        Some((subject, number)) => (subject, Some(parse_number(number)?)),
        None => (target, None),
    };
    match name.is_empty() || subject.is_empty() {
        true => Err("write NAME=SUBJECT or NAME=SUBJECT@VERSION".to_owned()),
        false => Ok(ReferenceArg { name: name.to_owned(), subject: subject.to_owned(), version }),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn references() {
        let parsed = |text| parse_reference(text).ok().map(|it| format!("{} {} {:?}", it.name, it.subject, it.version));
        assert_eq!(parsed("a/b.proto=:.c:b@2").as_deref(), Some("a/b.proto :.c:b Some(2)"));
        assert_eq!(parsed("a=b@c@latest").as_deref(), Some("a b@c None"));
        assert_eq!(["a", "=b", "a=", "a=b@0", "a=b@"].map(parsed), [const { None }; 5]);
    }
}
