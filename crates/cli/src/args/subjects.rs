//! The arguments that name subjects, versions and the sides of records that have a schema.

use ailurus_client::{Client, ClientError};
use ailurus_registry_client::{SchemaSide, context_of_topic, context_prefix};
use ailurus_schema::ValueNotation;
use ailurus_wire::ErrorCode;
use clap::ValueEnum;

use crate::output::report::tell;

/// The parts of records that `--encode` or `--decode` concerns.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum SidesArg {
    Key,
    Value,
    Both,
}

impl SidesArg {
    pub(crate) fn sides(self) -> &'static [SchemaSide] {
        match self {
            SidesArg::Key => &[SchemaSide::Key],
            SidesArg::Value => &[SchemaSide::Value],
            SidesArg::Both => SchemaSide::BOTH,
        }
    }
}

/// Refuses the empty name. In a path of the registry's API, it would mean the whole registry.
pub(crate) fn parse_subject(text: &str) -> Result<String, String> {
    if text.is_empty() { Err("the name of a subject is not empty".to_owned()) } else { Ok(text.to_owned()) }
}

pub(crate) fn parse_notation(text: &str) -> Result<ValueNotation, String> {
    ValueNotation::named(text).ok_or_else(|| "use readable or standard".to_owned())
}

/// Parses a version or an id.
pub(crate) fn parse_number(text: &str) -> Result<i32, String> {
    match text.parse() {
        Ok(number @ 1..) => Ok(number),
        _ if text == "latest" => Err("write a number; `ailurus schema versions` shows them".to_owned()),
        _ => Err("versions and ids are numbers from 1 on".to_owned()),
    }
}

/// Returns the context of a topic's schemas. If the brokers do not tell it to this user, warns and
/// returns the default context.
pub(crate) async fn context_or_default(client: &Client, topic: &str) -> Result<String, ClientError> {
    match context_of_topic(client, topic).await {
        Err(error) if error.code() == Some(ErrorCode::TopicAuthorizationFailed) => {
            tell(&format!(
                "warning: you may not read the schema context of topic {topic}, so the default context is assumed; \
                 if the topic has another one, ids mean the wrong schemas. The right DescribeConfigs on the topic \
                 removes this doubt"
            ));
            Ok(String::new())
        }
        other => other,
    }
}

/// Returns a context as the beginning of its subjects, with or without its marks: `:.test:`.
pub(crate) fn parse_context(text: &str) -> Result<String, String> {
    match text.trim_matches(':').contains(':') {
        true => Err("the name of a context has no colon".to_owned()),
        false => Ok(context_prefix(text)),
    }
}
