//! Handles the requests that name a schema by its id or its GUID. Many subjects may have one
//! schema, so its versions are read in steps.

use std::collections::BTreeSet;
use std::ops::ControlFlow;

use ailurus_rt as rt;
use ailurus_schema::SchemaKey;
use ailurus_security::acl::Operation;
use bytes::Bytes;
use serde_json::json;

use super::bodies::{ShownSchema, formatted};
use super::call::{RegistryQuery, SchemaPart};
use super::list::{ListPage, STEP_SUBJECTS};
use crate::error::{RegistryError, RegistryRefusal, no_schema};
use crate::session::RegistrySession;
use crate::state::{RegistryState, VersionName};
use crate::stored::record::{SubjectVersion, to_json};
use crate::stored::schema::SchemaGuid;
use crate::subject::{bare, context_name, context_of};

/// The versions that have one schema.
struct SchemaUses<'a> {
    session: &'a RegistrySession,
    key: SchemaKey,
    /// The context of an id.
    context: String,
}

impl SchemaUses<'_> {
    /// Calls `visit` with each version, until it breaks.
    async fn scan(
        &self,
        visit: &mut dyn FnMut(&VersionName, &SubjectVersion) -> ControlFlow<()>,
    ) -> Result<(), RegistryError> {
        let mut last: Option<VersionName> = None;
        loop {
            let first = last.as_ref().map_or("", |(subject, _)| subject);
            last = self.session.look(|state| {
                let from: &mut dyn Iterator<Item = _> = match self.key {
                    SchemaKey::Id(id) => &mut state.uses(&self.context, id, first),
                    SchemaKey::Guid(guid) => &mut state.with_guid(SchemaGuid(guid), first),
                };
                let mut step = from.filter(|name| Some(*name) > last.as_ref()).take(STEP_SUBJECTS);
                let visited =
                    step.try_fold(None, |_, name| visit(name, state.indexed(name)).map_continue(|()| Some(name)));
                visited.continue_value().flatten().cloned()
            })?;
            if last.is_none() {
                return Ok(());
            }
            rt::yield_if_needed().await;
        }
    }

    /// Returns a version that the user may read, with its subject.
    async fn readable(&self) -> Result<(VersionName, SubjectVersion), RegistryError> {
        let (mut denied, mut found) = (None, None);
        self.scan(&mut |name, version| {
            if self.session.allows(Operation::Read, &name.0) {
                found = Some((name.clone(), version.clone()));
                return ControlFlow::Break(());
            }
            denied = Some(name.clone());
            ControlFlow::Continue(())
        })
        .await?;
        let shown = || match self.key {
            SchemaKey::Id(id) => id.to_string(),
            SchemaKey::Guid(guid) => SchemaGuid(guid).to_string(),
        };
        let (subject, _) =
            found.as_ref().map(|(name, _)| name).or(denied.as_ref()).ok_or_else(|| no_schema(&shown()))?;
        self.session.note_read(subject);
        let forbidden =
            || RegistryRefusal::forbidden(Operation::Read, format_args!("any subject of the schema {}", shown()));
        Ok(found.ok_or_else(forbidden)?)
    }

    /// Lists the subjects, the versions or the ids.
    async fn list(&self, part: SchemaPart, query: &RegistryQuery) -> Result<Bytes, RegistryError> {
        let (mut page, mut seen) = (ListPage::new(query), BTreeSet::new());
        self.scan(&mut |(subject, number), version| {
            let item = match part {
                SchemaPart::Ids => (context_name(context_of(subject)).into(), version.id),
                SchemaPart::Subjects => (subject.clone(), 0),
                _ => (subject.clone(), *number),
            };
            let is_shown = query.deleted || part == SchemaPart::Ids || !version.is_deleted;
            match is_shown && self.session.allows(Operation::Describe, subject) && seen.insert(item.clone()) {
                true => page.push(item.0.len(), || (item.0.to_string(), item.1)),
                false => ControlFlow::Continue(()),
            }
        })
        .await?;
        let show = move |(name, number): (String, i32)| match part {
            SchemaPart::Ids => json!({ "context": name, "id": number }).to_string(),
            SchemaPart::Subjects => json!(name).to_string(),
            _ => json!({ "subject": name, "version": number }).to_string(),
        };
        let items = page.into_items()?;
        Ok(self
            .session
            .worker
            .run(move || format!("[{}]", Vec::from_iter(items.into_iter().map(show)).join(",")).into())
            .await)
    }
}

/// Returns the context of an id: that of `subject`. If that is the default context and lacks the
/// id, it is the first context in which a subject of this name has it.
fn context_of_id(state: &RegistryState, id: i32, subject: &str) -> String {
    if !context_of(subject).is_empty() || state.schema("", id).is_some() {
        return context_of(subject).to_owned();
    }
    let has_it = |context: &&str| {
        let first = state.uses(context, id, &format!("{context}{subject}")).next();
        first.is_some_and(|(of, _)| subject.is_empty() || bare(of) == subject)
    };
    state.contexts().find(has_it).unwrap_or_default().to_owned()
}

pub(super) async fn show(
    session: &RegistrySession,
    key: SchemaKey,
    part: SchemaPart,
    query: &RegistryQuery,
) -> Result<Bytes, RegistryError> {
    let context = match key {
        SchemaKey::Id(id) => session.look(|state| context_of_id(state, id, &query.subject))?,
        SchemaKey::Guid(_) => context_of(&query.subject).to_owned(),
    };
    let uses = SchemaUses { session, key, context };
    let ((subject, _), version) = uses.readable().await?;
    if !matches!(part, SchemaPart::Whole | SchemaPart::Text) {
        return uses.list(part, query).await;
    }
    let context = context_of(&subject);
    let max_id = query.fetch_max_id.then(|| session.look(|state| state.highest_id(context))).transpose()?;
    // A later leader may have the id in the context that the request names.
    if max_id.is_none() && uses.context == context_of(&query.subject) {
        session.skip_confirmation();
    }
    let schema = formatted(session, context, version.schema, query).await?;
    let mut shown = ShownSchema::new(&schema);
    shown.max_id = max_id;
    Ok(if part == SchemaPart::Text { schema.text.to_string().into() } else { to_json(&shown) })
}
