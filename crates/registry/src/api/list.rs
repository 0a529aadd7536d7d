//! Handles the requests that list all subjects. They read the state in steps, between which other
//! tasks run, and write their JSON on the thread pool.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::{Bound, ControlFlow};
use std::rc::Rc;

use ailurus_rt as rt;
use ailurus_security::acl::Operation;
use bytes::Bytes;

use super::bodies::ShownSchema;
use super::call::RegistryQuery;
use crate::error::{RefusalCode, RegistryError};
use crate::session::RegistrySession;
use crate::state::SubjectVersions;
use crate::stored::record::to_json;
use crate::subject::{bare, context_name, context_of};

/// The number of subjects in one step.
pub(super) const STEP_SUBJECTS: usize = 256;

/// Maximum size of the names and texts in a list, in bytes.
const LIST_BYTES_MAX: usize = 8 << 20;

/// The prefix of subjects that stands for any context.
const ANY_CONTEXT: &str = ":*:";

/// Calls `visit` with each subject that begins with `prefix` and on which the user has the right
/// for `operation`, until it breaks.
async fn scan(
    session: &RegistrySession,
    prefix: &str,
    operation: Operation,
    visit: &mut dyn FnMut(&str, &SubjectVersions) -> ControlFlow<()>,
) -> Result<(), RegistryError> {
    let in_any_context = prefix.strip_prefix(ANY_CONTEXT);
    let start = if in_any_context.is_some() { "" } else { prefix };
    let is_selected = |name: &str| match in_any_context {
        Some(prefix) => bare(name).starts_with(prefix),
        None => context_of(name) == context_of(prefix),
    };
    let mut last: Option<Rc<str>> = None;
    loop {
        let from = last.as_deref().map_or(Bound::Included(start), Bound::Excluded);
        last = session.look(|state| {
            let mut last = None;
            for (name, versions) in
                state.subjects_from(from).take(STEP_SUBJECTS).take_while(|(it, _)| it.starts_with(start))
            {
                if is_selected(name) && session.allows(operation, name) && visit(name, versions).is_break() {
                    return None;
                }
                last = Some(name);
            }
            last.cloned()
        })?;
        if last.is_none() {
            return Ok(());
        }
        rt::yield_if_needed().await;
    }
}

/// The items of the requested page of a list.
pub(super) struct ListPage<'a, T> {
    query: &'a RegistryQuery,
    seen: usize,
    items: Vec<T>,
    bytes: usize,
}

impl<'a, T> ListPage<'a, T> {
    pub(super) fn new(query: &'a RegistryQuery) -> Self {
        ListPage { query, seen: 0, items: Vec::new(), bytes: 0 }
    }

    /// Adds the next item of the list, which has about `bytes`. Breaks if no more are needed.
    pub(super) fn push(&mut self, bytes: usize, item: impl FnOnce() -> T) -> ControlFlow<()> {
        if self.seen >= self.query.offset {
            self.items.push(item());
            self.bytes += bytes;
        }
        self.seen += 1;
        if self.seen >= self.query.page_end() || self.bytes > LIST_BYTES_MAX {
            ControlFlow::Break(())
        } else {
            ControlFlow::Continue(())
        }
    }

    pub(super) fn into_items(self) -> Result<Vec<T>, RegistryError> {
        if self.bytes > LIST_BYTES_MAX {
            let message = format!("The list has more than {LIST_BYTES_MAX} bytes; read it with `offset` and `limit`.");
            return Err(RefusalCode::TooLarge.because(message).into());
        }
        Ok(self.items)
    }
}

pub(super) async fn subjects(session: &RegistrySession, query: &RegistryQuery) -> Result<Bytes, RegistryError> {
    let mut page = ListPage::new(query);
    let mut visit = |name: &str, versions: &SubjectVersions| {
        let is_deleted = versions.iter(false).next_back().is_none();
        let is_shown = if query.deleted_only { is_deleted } else { query.deleted || !is_deleted };
        if is_shown { page.push(name.len(), || name.to_owned()) } else { ControlFlow::Continue(()) }
    };
    scan(session, query.subject_prefix.as_deref().unwrap_or(ANY_CONTEXT), Operation::Describe, &mut visit).await?;
    let names = page.into_items()?;
    Ok(session.worker.run(move || to_json(&names)).await)
}

pub(super) async fn schemas(session: &RegistrySession, query: &RegistryQuery) -> Result<Bytes, RegistryError> {
    let mut page = ListPage::new(query);
    let mut visit = |name: &str, versions: &SubjectVersions| {
        let latest = versions.iter(query.deleted).next_back().map(|(number, _)| number);
        let mut shown =
            versions.iter(query.deleted).filter(|(number, _)| !query.latest_only || Some(*number) == latest);
        shown.try_for_each(|(number, it)| {
            page.push(name.len() + it.schema.bytes(), || (name.to_owned(), number, it.clone()))
        })
    };
    scan(session, query.subject_prefix.as_deref().unwrap_or_default(), Operation::Read, &mut visit).await?;
    let versions = page.into_items()?;
    let mut aliases = BTreeMap::<String, Vec<String>>::new();
    if query.aliases {
        session.look(|state| {
            let visible = state.aliases().filter(|(_, alias)| session.allows(Operation::Describe, alias));
            visible.for_each(|(subject, alias)| aliases.entry(subject).or_default().push(alias.to_owned()));
        })?;
    }
    let show = move || {
        let shown = versions.iter().map(|(name, number, it)| {
            let mut shown = ShownSchema::of_version(name, *number, it);
            shown.aliases = aliases.get(name);
            shown
        });
        to_json(&Vec::from_iter(shown))
    };
    Ok(session.worker.run(show).await)
}

/// Lists the default context, and those in which the user sees a subject.
pub(super) async fn contexts(session: &RegistrySession, query: &RegistryQuery) -> Result<Bytes, RegistryError> {
    let mut names = BTreeSet::from([context_name("").to_owned()]);
    let mut visit = |name: &str, _: &SubjectVersions| {
        names.insert(context_name(context_of(name)).to_owned());
        ControlFlow::Continue(())
    };
    scan(session, ANY_CONTEXT, Operation::Describe, &mut visit).await?;
    names.retain(|name| name.starts_with(&query.context_prefix));
    Ok(to_json(&query.page(names)))
}
