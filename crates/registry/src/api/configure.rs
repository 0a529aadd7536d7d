//! Handles the requests for configurations and modes. The empty subject stands for the whole
//! registry, which has the defaults if nothing is set.

use ailurus_rt::log_excerpt;
use ailurus_schema::CompatibilityPolicy;
use bytes::Bytes;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::bodies;
use super::call::RegistryQuery;
use crate::error::{RefusalCode, RegistryError, RegistryRefusal, no_subject};
use crate::session::RegistrySession;
use crate::stored::record::to_json;
use crate::stored::settings::{ALIAS, CompatibilityLevel, POLICY, RegistryMode, SubjectConfig};
use crate::subject::{self, bare, context_of, qualified};

/// Maximum size of the body of these requests, in bytes. The shard reads it in one step.
const BODY_BYTES_MAX: usize = 16 << 10;

pub(super) fn config(session: &RegistrySession, subject: &str, query: &RegistryQuery) -> Result<Bytes, RegistryError> {
    session.ask(|state| match state.own_config(subject) {
        _ if subject.is_empty() || query.default_to_global => Ok(to_json(&state.config(subject))),
        Some(own) => Ok(to_json(&SubjectConfig { level: state.config(subject).level, ..own.clone() })),
        None => Err(RefusalCode::NoCompatibility
            .because(format_args!("Subject '{subject}' does not have subject-level compatibility configured"))),
    })
}

pub(super) async fn put_config(session: &RegistrySession, subject: &str, body: &[u8]) -> Result<Bytes, RegistryError> {
    let mut fields: Map<String, Value> = bodies::parse(body, BODY_BYTES_MAX)?;
    fields.retain(|_, value| !value.is_null());
    let change = config_change(subject, &fields)?;
    let _turn = session.turn().await?;
    if session.look(|state| state.own_config(subject).is_none())? {
        session.check_memory(subject.len() + change.alias().map_or(0, str::len))?;
    }
    session.decide(|state, records| state.configure(subject, Some(&change), records))?;
    fields.extend(change.level.map(|level| ("compatibility".to_owned(), json!(level))));
    Ok(to_json(&fields))
}

fn config_change(subject: &str, fields: &Map<String, Value>) -> Result<SubjectConfig, RegistryRefusal> {
    let mut change = SubjectConfig::default();
    for (name, value) in fields {
        match (&**name, value) {
            ("compatibility" | "compatibilityLevel", _) => change.level = Some(level(value)?),
            ("normalize", Value::Bool(normalize)) => change.normalize = Some(*normalize),
            (ALIAS, Value::String(alias)) => {
                _ = change.others.insert(name.clone(), checked_alias(subject, alias)?.into())
            }
            (POLICY, Value::String(text)) if !text.is_empty() => _ = change.others.insert(name.clone(), policy(value)?),
            // Tools send the fields that they do not use with these values.
            (_, Value::Bool(false)) => {}
            (_, Value::String(text)) if text.is_empty() => {}
            (name, _) => {
                let message = format!(
                    "The field '{}' is not supported. A configuration has `compatibility`, `{POLICY}`, `{ALIAS}`, and \
                     `normalize` as true or false.",
                    log_excerpt(name)
                );
                return Err(RefusalCode::NotPermitted.because(message));
            }
        }
    }
    if change == SubjectConfig::default() { Err(invalid_level()) } else { Ok(change) }
}

/// Checks the subject for which `subject` is to stand. An empty one removes the alias.
fn checked_alias<'a>(subject: &str, alias: &'a str) -> Result<&'a str, RegistryRefusal> {
    let target = qualified(context_of(subject), alias);
    subject::check(&target)?;
    if !alias.is_empty() && (bare(subject).is_empty() || bare(&target).is_empty() || target == subject) {
        return Err(RefusalCode::InvalidSubject.because("An alias belongs to a subject, and names another subject."));
    }
    Ok(alias)
}

fn policy(value: &Value) -> Result<Value, RegistryRefusal> {
    let invalid =
        |_| RefusalCode::InvalidCompatibility.because("Invalid compatibility policy. It is STRICT or LENIENT.");
    CompatibilityPolicy::deserialize(in_capitals(value)).map(|policy| json!(policy)).map_err(invalid)
}

fn level(value: &Value) -> Result<CompatibilityLevel, RegistryRefusal> {
    CompatibilityLevel::deserialize(in_capitals(value)).map_err(|_| invalid_level())
}

fn invalid_level() -> RegistryRefusal {
    RefusalCode::InvalidCompatibility.because(
        "Invalid compatibility level. The levels are NONE, BACKWARD, FORWARD, FULL, BACKWARD_TRANSITIVE, \
         FORWARD_TRANSITIVE and FULL_TRANSITIVE.",
    )
}

fn in_capitals(value: &Value) -> Value {
    value.as_str().map(str::to_ascii_uppercase).into()
}

/// Removes a configuration, and returns what applied before.
pub(super) async fn delete_config(session: &RegistrySession, subject: &str) -> Result<Bytes, RegistryError> {
    let _turn = session.turn().await?;
    session.decide(|state, records| match state.own_config(subject) {
        None if !subject.is_empty() => Err(no_subject(subject)),
        _ => state.configure(subject, None, records).map(|()| to_json(&state.config(subject))),
    })
}

pub(super) fn mode(session: &RegistrySession, subject: &str, query: &RegistryQuery) -> Result<Bytes, RegistryError> {
    session.ask(|state| match state.own_mode(subject) {
        _ if subject.is_empty() || query.default_to_global => Ok(shown(state.mode(subject))),
        Some(own) => Ok(shown(own)),
        None => Err(RefusalCode::NoMode
            .because(format_args!("Subject '{subject}' does not have subject-level mode configured"))),
    })
}

pub(super) async fn put_mode(
    session: &RegistrySession,
    subject: &str,
    query: &RegistryQuery,
    body: &[u8],
) -> Result<Bytes, RegistryError> {
    let name = in_capitals(&bodies::parse::<Value>(body, BODY_BYTES_MAX)?["mode"]);
    let mode = RegistryMode::deserialize(&name).ok().filter(|mode| json!(mode) == name).ok_or_else(|| {
        RefusalCode::InvalidMode
            .because("Invalid mode. The modes are READWRITE, READONLY, READONLY_OVERRIDE and IMPORT.")
    })?;
    let _turn = session.turn().await?;
    if !subject.is_empty() && session.look(|state| state.own_mode(subject).is_none())? {
        session.check_memory(subject.len())?;
    }
    session.decide(|state, records| state.set_mode(subject, Some(mode), query.force, records))?;
    Ok(shown(mode))
}

/// Removes a mode, and returns it. With `recursive`, the subjects of a context lose theirs too.
pub(super) async fn delete_mode(
    session: &RegistrySession,
    subject: &str,
    query: &RegistryQuery,
) -> Result<Bytes, RegistryError> {
    let is_recursive = query.recursive && bare(subject).is_empty();
    let _turn = session.turn().await?;
    session.decide(|state, records| {
        let own = state.own_mode(subject);
        if is_recursive {
            state.subjects_with_mode(subject).try_for_each(|name| state.set_mode(name, None, false, records))?;
        } else if own.is_none() && !subject.is_empty() {
            return Err(no_subject(subject));
        }
        state.set_mode(subject, None, false, records).map(|()| shown(own.unwrap_or_default()))
    })
}

fn shown(mode: RegistryMode) -> Bytes {
    to_json(&json!({ "mode": mode }))
}
