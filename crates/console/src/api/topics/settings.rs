//! The settings of topics, with their help.

use std::collections::BTreeMap;

use ailurus_client::admin::{ConfigUpdate, DescribedConfig, DescribedSource, Resource};
use ailurus_cluster::controller::topics::check_name;
use ailurus_settings::{ConfigType, NoEffect, Setting, Unit, Valid, registry};
use serde::{Deserialize, Serialize};

use crate::http::{ApiCaller, ApiError, Json, JsonBody, Path};
use crate::shard::WorkContext;

/// Maximum number of settings in one request. It is more than a topic has.
const SETTINGS_MAX: usize = 200;
/// Maximum length of the name or the value of a setting in bytes, as in Kafka.
const TEXT_BYTES_MAX: usize = 32_767;

/// The help for a setting of topics.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct TopicSettingHelp {
    name: String,
    /// Sentences with names and values between backticks.
    help: String,
    /// `bytes` or `ms`. Values of such settings may be written like `64MiB` and `7d`.
    unit: Option<String>,
    /// The valid values in words.
    valid: Option<String>,
    /// All valid values, if they are few.
    choices: Vec<String>,
    /// The value that applies if neither the topic nor a broker sets one.
    default: Option<String>,
    /// Why the setting changes nothing, if it exists only for compatibility.
    no_effect: Option<String>,
}

/// A setting of one topic.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
struct TopicSetting {
    #[serde(flatten)]
    help: TopicSettingHelp,
    value: Option<String>,
    /// Where the value is set: `topic`, `broker` or `default`.
    source: String,
}

/// The settings of one topic, by name.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct TopicSettings {
    settings: Vec<TopicSetting>,
}

/// The settings that topics can have, by name.
#[derive(Serialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
pub(super) struct TopicSettingCatalog {
    settings: Vec<TopicSettingHelp>,
}

/// Changes of a topic's settings. They are applied together or not at all.
#[derive(Deserialize)]
#[cfg_attr(test, derive(utoipa::ToSchema))]
#[serde(deny_unknown_fields)]
pub(super) struct TopicSettingChanges {
    /// At most 200 new values by name. Null removes the topic's own value.
    settings: BTreeMap<String, Option<String>>,
}

/// Lists the settings that topics can have.
#[cfg_attr(test, utoipa::path(get, path = "/topic-settings", tag = "topics", operation_id = "list_topic_settings",
    responses((status = 200, body = TopicSettingCatalog))))]
pub(super) async fn catalog(_signed_in: ApiCaller) -> Json<TopicSettingCatalog> {
    Json(TopicSettingCatalog { settings: registry::topic_settings().map(help).collect() })
}

/// Returns the settings of a topic with their help.
#[cfg_attr(test, utoipa::path(get, path = "/topics/{name}/settings", tag = "topics",
    operation_id = "describe_topic_settings", params(("name" = String, Path)),
    responses((status = 200, body = TopicSettings))))]
pub(super) async fn describe(caller: ApiCaller, Path(name): Path<String>) -> Result<Json<TopicSettings>, ApiError> {
    check_name(&name).map_err(ApiError::invalid)?;
    let work = async move |context: WorkContext| {
        let described = context.client.describe_configs(&Resource::Topic(name), false).await?;
        let with_value = |row| setting(row, described.iter().find(|config| config.name == row.name));
        Ok(TopicSettings { settings: registry::topic_settings().map(with_value).collect() })
    };
    caller.run(work).await.map(Json)
}

/// Changes settings of a topic, and keeps the others.
#[cfg_attr(test, utoipa::path(patch, path = "/topics/{name}/settings", tag = "topics",
    operation_id = "alter_topic_settings", params(("name" = String, Path)), request_body = TopicSettingChanges,
    responses((status = 204))))]
pub(super) async fn alter(
    caller: ApiCaller,
    Path(name): Path<String>,
    JsonBody(changes): JsonBody<TopicSettingChanges>,
) -> Result<axum::http::StatusCode, ApiError> {
    check_name(&name).map_err(ApiError::invalid)?;
    check_count(changes.settings.len())?;
    let update = |(name, value): (String, Option<String>)| match value {
        Some(value) => plain_value(&name, &value).map(|value| ConfigUpdate::Set(name, value)),
        None => check_length(&name).map(|()| ConfigUpdate::Delete(name)),
    };
    let updates = changes.settings.into_iter().map(update).collect::<Result<Vec<_>, _>>()?;
    let work = async move |context: WorkContext| {
        Ok(context.client.alter_configs(&Resource::Topic(name), &updates, false).await?)
    };
    caller.run(work).await.map(|()| axum::http::StatusCode::NO_CONTENT)
}

/// Refuses more settings than one request may have.
pub(super) fn check_count(count: usize) -> Result<(), ApiError> {
    match count {
        ..=SETTINGS_MAX => Ok(()),
        _ => Err(ApiError::invalid(format!("a request has at most {SETTINGS_MAX} settings, not {count}"))),
    }
}

fn check_length(text: &str) -> Result<(), ApiError> {
    match text.len() {
        ..=TEXT_BYTES_MAX => Ok(()),
        _ => Err(ApiError::invalid(format!("the name and the value of a setting have at most {TEXT_BYTES_MAX} bytes"))),
    }
}

/// Converts a value with a unit to the number that brokers accept. They check everything else.
pub(super) fn plain_value(name: &str, value: &str) -> Result<String, ApiError> {
    check_length(name).and(check_length(value))?;
    match registry::topic(name) {
        Some(setting) => setting.without_unit(value).map_err(|invalid| ApiError::invalid(invalid.to_string())),
        None => Ok(value.to_owned()),
    }
}

fn setting(row: &Setting, described: Option<&DescribedConfig>) -> TopicSetting {
    let source = match described.map(|config| config.source) {
        Some(DescribedSource::Topic) => "topic",
        Some(DescribedSource::Default) | None => "default",
        Some(_) => "broker",
    };
    let value = described.map_or(row.default, |config| config.value.as_deref());
    TopicSetting { help: help(row), value: value.map(str::to_owned), source: source.to_owned() }
}

fn help(row: &Setting) -> TopicSettingHelp {
    let choices: &[&str] = match (row.kind, row.valid) {
        (ConfigType::Boolean, _) => &["true", "false"],
        (ConfigType::String, Valid::OneOf(choices) | Valid::OneOfAnyCase(choices)) => choices,
        _ => &[],
    };
    TopicSettingHelp {
        name: row.name.to_owned(),
        help: row.doc.to_owned(),
        unit: (row.unit != Unit::None).then(|| row.unit.name().to_owned()),
        valid: Some(row.valid.to_string()).filter(|valid| !valid.is_empty()),
        choices: choices.iter().map(|choice| (*choice).to_owned()).collect(),
        default: row.default.map(str::to_owned),
        no_effect: NoEffect::of_topic(row.name).map(|warning| warning.reason.to_owned()),
    }
}
