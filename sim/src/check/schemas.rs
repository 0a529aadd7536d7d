//! No id is given to two schemas, even after a deletion. A schema that is not deleted has one id
//! and one version in each subject, and every client finds it from the moment it is confirmed.

use std::collections::BTreeMap;

use super::Subject;
use crate::history::SchemaStep;

pub(super) fn check(subject: Subject<'_>) -> Result<(), String> {
    let (mut texts, mut ids, mut versions) = (BTreeMap::new(), BTreeMap::new(), BTreeMap::new());
    for step in &subject.facts.schemas {
        let (id, text) = match step {
            SchemaStep::Kept { subject, version, id, text } => {
                if let Some(other) = ids.insert(text, id).filter(|other| *other != id) {
                    return Err(format!("{text} has the ids {other} and {id}"));
                }
                if let Some(other) = versions.insert((subject, version), id).filter(|other| *other != id) {
                    return Err(format!("version {version} of {subject} has the ids {other} and {id}"));
                }
                (id, text)
            }
            SchemaStep::Passing(id, text) | SchemaStep::Found(id, Some(text)) => (id, text),
            // Clients ask only for ids that were confirmed and are kept.
            SchemaStep::Found(id, None) => return Err(format!("the schema {id} was confirmed, and is not found")),
        };
        if let Some(other) = texts.insert(id, text).filter(|other| *other != text) {
            return Err(format!("the id {id} was given to {other} and to {text}"));
        }
    }
    Ok(())
}
