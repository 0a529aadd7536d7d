//! Confluent's REST API. `docs/operations/schema-registry.md` lists the routes.
//!
//! `call` reads the method and the target of a request, and says which right it needs. The handlers
//! are in `register` (requests that bring a schema), `by_key`, `read`, `list` and `configure`.
//! `bodies` has the JSON forms of schemas, and `candidate` parses the schema of a request.

mod bodies;
mod by_key;
pub(crate) mod call;
mod candidate;
mod configure;
mod list;
mod read;
mod register;

use bytes::Bytes;
use serde_json::json;

use self::call::{RegistryCall, RegistryRoute, Right};
use crate::error::RegistryError;
use crate::session::RegistrySession;
use crate::stored::record::to_json;

/// Carries out a request, and returns the body of the response.
pub(crate) async fn handle(
    session: &RegistrySession,
    call: &RegistryCall,
    body: Bytes,
) -> Result<Bytes, RegistryError> {
    use RegistryRoute::*;
    let aliased = without_aliases(session, call)?;
    let call = aliased.as_ref().unwrap_or(call);
    let (subject, query) = (&*call.subject, &call.query);
    match call.route {
        Root => Ok(to_json(&json!({}))),
        Types => Ok(to_json(&["JSON", "PROTOBUF", "AVRO"])),
        Contexts => list::contexts(session, query).await,
        Subjects => list::subjects(session, query).await,
        Schemas => list::schemas(session, query).await,
        ByKey(key, part) => by_key::show(session, key, part, query).await,
        Versions => read::versions(session, subject, query),
        Version(choice) => read::version(session, subject, choice, query).await,
        VersionText(choice) => read::version_text(session, subject, choice, query).await,
        ReferencedBy(choice) => read::referenced_by(session, subject, choice, query),
        WithMetadata => read::with_metadata(session, subject, query).await,
        Register => register::register(session, subject, query, body).await,
        LookUp => register::look_up(session, subject, query, body).await,
        Compare(choice) => register::compare(session, subject, choice, query, body).await,
        DeleteSubject => {
            let _turn = session.turn().await?;
            Ok(to_json(&session.decide(|state, records| state.delete_subject(subject, query.permanent, records))?))
        }
        DeleteVersion(choice) => {
            let _turn = session.turn().await?;
            let number =
                session.decide(|state, records| state.delete_version(subject, choice, query.permanent, records));
            Ok(to_json(&number?))
        }
        GetConfig => configure::config(session, subject, query),
        PutConfig => configure::put_config(session, subject, &body).await,
        DeleteConfig => configure::delete_config(session, subject).await,
        GetMode => configure::mode(session, subject, query),
        PutMode => configure::put_mode(session, subject, query, &body).await,
        DeleteMode => configure::delete_mode(session, subject, query).await,
    }
}

/// Returns the request for the subject that an alias stands for, if it names one. The user needs
/// the right on both names.
fn without_aliases(session: &RegistrySession, call: &RegistryCall) -> Result<Option<RegistryCall>, RegistryError> {
    let (in_path, in_query) = session.look(|state| {
        (state.alias_target(&call.subject).filter(|_| call.follows_alias()), state.alias_target(&call.query.subject))
    })?;
    if in_path.is_none() && in_query.is_none() {
        return Ok(None);
    }
    let mut call = call.clone();
    (call.subject, call.query.subject) = (in_path.unwrap_or(call.subject), in_query.unwrap_or(call.query.subject));
    let is_granted = |right: &Right<'_>| {
        right.alternative.into_iter().chain([right.operation]).any(|it| session.allows(it, right.name))
    };
    match call.right().filter(|right| call.follows_alias() && !is_granted(right)) {
        Some(right) => Err(right.refusal().into()),
        None => Ok(Some(call)),
    }
}
