//! The requests and the parts of reports that the commands for mirrors share.

use ailurus_client::ClientError;
use ailurus_wire::alter_mirror::{AffectedTopic, AlterMirrorRequest, AlterMirrorResponse};
use ailurus_wire::describe_mirrors::DescribedMirror;
use ailurus_wire::{ErrorCode, Str};
use serde_json::{Value, json};

use crate::commands::storage::status::fault;
use crate::output::error::{Class, CommandError};
use crate::output::report::Section;
use crate::session::Session;

/// Returns the request for an action without further fields.
pub(super) fn request(action: &str, name: &str) -> AlterMirrorRequest {
    AlterMirrorRequest { action: action.into(), name: name.into(), ..Default::default() }
}

/// Returns names and patterns for a request, or `None` if there are none.
pub(super) fn words(given: &[String]) -> Option<Vec<Str>> {
    (!given.is_empty()).then(|| given.iter().map(|word| word.trim().into()).collect())
}

pub(super) async fn send(session: &Session, request: &AlterMirrorRequest) -> Result<AlterMirrorResponse, CommandError> {
    session.client.alter_mirror(request).await.map_err(|error| explained(error, &request.name))
}

/// Returns the fault for an error of a request about the mirror `name`.
pub(super) fn explained(error: ClientError, name: &str) -> CommandError {
    match error {
        ClientError::Refused { code: ErrorCode::ResourceNotFound, .. } => unknown(name),
        ClientError::Refused { code: ErrorCode::InvalidRequest, message, .. } => CommandError::refused(message),
        ClientError::Refused { code: ErrorCode::NetworkException, message, .. } => {
            CommandError::new(Class::Unreachable, format!("the brokers cannot reach the source: {message}"))
        }
        error => fault(error),
    }
}

fn unknown(name: &str) -> CommandError {
    CommandError::refused(format!("there is no mirror `{name}`")).hint("`ailurus mirror status` lists the mirrors")
}

/// Describes the mirror with this name, or all mirrors.
pub(super) async fn describe(
    session: &Session,
    name: Option<&str>,
    with_partitions: bool,
) -> Result<Vec<DescribedMirror>, CommandError> {
    let mirrors = session.client.describe_mirrors(name, with_partitions).await.map_err(fault)?;
    name.filter(|_| mirrors.is_empty()).map_or(Ok(mirrors), |name| Err(unknown(name)))
}

/// Returns a number of a response, in which -1 stands for unknown.
pub(super) fn known(number: i64) -> Option<i64> {
    (number >= 0).then_some(number)
}

/// Returns the cell for a number that may be unknown.
pub(super) fn cell(number: i64, show: impl Fn(i64) -> String) -> String {
    known(number).map_or("-".to_owned(), show)
}

/// Returns the JSON of the problems and of the other notes.
pub(super) fn note_values<'a>(notes: impl Iterator<Item = (bool, &'a str)> + Clone) -> (Value, Value) {
    let of = |wanted| notes.clone().filter(|(is_problem, _)| *is_problem == wanted).map(|(_, text)| text).collect();
    (of(true), of(false))
}

/// Returns the lines of notes.
pub(super) fn note_lines<'a>(notes: impl Iterator<Item = (bool, &'a str)>) -> Vec<Section> {
    let line = |(is_problem, text)| Section::line(format!("{}: {text}", if is_problem { "problem" } else { "note" }));
    notes.map(line).collect()
}

/// Returns the notes of a response.
pub(super) fn notes(response: &AlterMirrorResponse) -> impl Iterator<Item = (bool, &str)> + Clone {
    response.notes.iter().map(|note| (note.is_problem, &*note.text))
}

/// Returns the JSON of a response. `offsets` names the field for the offsets of each topic.
pub(super) fn value(name: &str, response: &AlterMirrorResponse, offsets: &str) -> Value {
    let topic = |topic: &AffectedTopic| {
        json!({
            "topic": &*topic.name, "partitions": topic.partitions, offsets: known(topic.offsets),
            "remark": topic.remark.as_deref(),
        })
    };
    let (problems, notes) = note_values(notes(response));
    let topics: Vec<_> = response.topics.iter().map(topic).collect();
    json!({ "mirror": name, "topics": topics, "problems": problems, "notes": notes })
}

/// Returns the table of the topics in a response, if it has any, and its notes.
pub(super) fn sections(response: &AlterMirrorResponse, offsets: &'static str) -> Vec<Section> {
    let row = |topic: &AffectedTopic| {
        let (offsets, remark) = (cell(topic.offsets, |it| it.to_string()), topic.remark.as_deref().unwrap_or_default());
        vec![topic.name.to_string(), topic.partitions.to_string(), offsets, remark.to_owned()]
    };
    let rows: Vec<_> = response.topics.iter().map(row).collect();
    let table =
        (!rows.is_empty()).then(|| Section::Table { headings: vec!["TOPIC", "#PARTITIONS", offsets, "REMARK"], rows });
    table.into_iter().chain(note_lines(notes(response))).collect()
}
