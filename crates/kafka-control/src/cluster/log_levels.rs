//! Describes and changes the resource `BROKER_LOGGER` (KIP-412). The controller takes no part, so
//! this also works without a majority. The caller checks the rights and the broker's id.

use ailurus_cluster::controller::command::{ConfigRefusal, HowToAlter};
use ailurus_settings::{AlterOperation, Alteration};
use ailurus_wire::describe_configs::DescribeConfigsResourceResult;
use ailurus_wire::{ErrorCode, Str};

use ailurus_kafka::errors::{self, Explained};
use ailurus_kafka::loggers::{self, LogControl, LogLevel, LogLevelChange, ROOT_LOGGER};
use ailurus_kafka::request::RequestContext;
use ailurus_kafka::request::duplicates::repeated;

/// Kafka's number for the source of a logger's level.
const DYNAMIC_BROKER_LOGGER_CONFIG: i8 = 6;

/// The part of a wrong name or level that an error quotes, in characters.
const QUOTED_CHARS_MAX: usize = 100;

fn control() -> Result<&'static dyn LogControl, Explained> {
    let reason = "this broker is embedded in an application, which controls the log levels with its own subscriber";
    loggers::installed().ok_or_else(|| invalid_request(reason))
}

fn invalid_request(reason: &str) -> Explained {
    (ErrorCode::InvalidRequest, reason.to_owned())
}

/// Describes the loggers named in `keys`, or all if it is empty.
pub(super) fn describe(keys: &[Str]) -> Result<Vec<DescribeConfigsResourceResult>, Explained> {
    let is_wanted = |name: &str| keys.is_empty() || keys.iter().any(|key| key.as_str() == name);
    let described = |(name, level): (String, LogLevel)| DescribeConfigsResourceResult {
        name: name.into(),
        value: Some(Str::from_static(level.name())),
        config_source: DYNAMIC_BROKER_LOGGER_CONFIG,
        ..Default::default()
    };
    Ok(control()?.levels().into_iter().filter(|(name, _)| is_wanted(name)).map(described).collect())
}

/// Checks the changes of a request, in the order in which Kafka does.
pub(super) fn check(how: HowToAlter) -> Result<Vec<LogLevelChange>, Explained> {
    let HowToAlter::Incremental(alterations) = how else {
        return Err(invalid_request("only IncrementalAlterConfigs changes log levels"));
    };
    if !repeated(alterations.iter().map(|it| &it.name)).is_empty() {
        return Err(invalid_request("a logger is named more than once"));
    }
    if alterations.iter().any(|it| it.value.is_none() && it.operation != AlterOperation::Delete) {
        return Err(invalid_request("a log level must not be null"));
    }
    let known: Vec<String> = control()?.levels().into_iter().map(|(name, _)| name).collect();
    alterations.into_iter().map(|alteration| check_one(alteration, &known)).collect()
}

fn check_one(Alteration { name, operation, value }: Alteration, known: &[String]) -> Result<LogLevelChange, Explained> {
    let level = match operation {
        AlterOperation::Append | AlterOperation::Subtract => {
            return Err(invalid_request("a log level can only be set or deleted"));
        }
        _ if !known.contains(&name) => {
            let reason = format!("there is no logger '{name:.QUOTED_CHARS_MAX$}'; there are {}", known.join(", "));
            return Err((ErrorCode::InvalidConfig, reason));
        }
        AlterOperation::Delete if name == ROOT_LOGGER => {
            return Err(invalid_request("the level of the root logger cannot be removed"));
        }
        AlterOperation::Delete => None,
        AlterOperation::Set => Some(parse_level(&value.unwrap_or_default())?),
    };
    Ok(LogLevelChange { logger: name, level })
}

fn parse_level(text: &str) -> Result<LogLevel, Explained> {
    LogLevel::ALL.into_iter().find(|level| level.name() == text).ok_or_else(|| {
        let levels = LogLevel::ALL.map(LogLevel::name).join(", ");
        (ErrorCode::InvalidConfig, format!("'{text:.QUOTED_CHARS_MAX$}' is no log level; there are {levels}"))
    })
}

/// Makes and audits checked changes.
pub(super) async fn apply(request: &RequestContext, changes: &[LogLevelChange]) -> Result<(), Explained> {
    let control = control()?;
    let warn = || {
        for LogLevelChange { logger, level } in changes {
            tracing::warn!(%logger, new = %level.map_or("inherited", LogLevel::name), "log level changed");
        }
    };
    // The old or the new level may hide warnings, so the first that shows them is used.
    let change = || {
        if tracing::enabled!(tracing::Level::WARN) {
            warn();
            control.change(changes);
        } else {
            control.change(changes);
            warn();
        }
    };
    let Some(audit) = request.audit_handle() else {
        change();
        return Ok(());
    };
    let audited = Box::pin(audit.change_log_levels(changes, change)).await;
    audited.map_err(|_| errors::of_config(ConfigRefusal::Unavailable))
}
