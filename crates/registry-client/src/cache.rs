//! The schemas that a client has loaded, and those that it has recently failed to load.

use std::collections::{BTreeMap, VecDeque};
use std::time::Duration;

use ailurus_rt::Instant;
use ailurus_schema::{Schema, SchemaKey};

use crate::failure::RegistryFailure;

/// The number of outcomes that are kept. Beyond it, the oldest are forgotten.
const ENTRIES_MAX: usize = 1000;
/// The size of the texts whose schemas are kept. A parsed schema takes several times as much.
const TEXT_BYTES_MAX: usize = 2 << 20;
/// Time for which a schema that is missing or unusable is not asked for again.
const FAILURE_TIME: Duration = Duration::from_secs(10);

/// A context, and the id or the GUID of a schema in it.
pub(crate) type SchemaPlace = (String, SchemaKey);

/// The outcomes of loading schemas.
///
/// Invariant: `order` has the keys of `entries`, and `text_bytes` is the sum of their sizes.
#[derive(Default)]
pub(crate) struct ParsedSchemas {
    entries: BTreeMap<SchemaPlace, LoadOutcome>,
    order: VecDeque<SchemaPlace>,
    text_bytes: usize,
}

struct LoadOutcome {
    schema: Result<Schema, RegistryFailure>,
    text_bytes: usize,
    at: Instant,
}

impl ParsedSchemas {
    pub(crate) fn get(&self, place: &SchemaPlace, now: Instant) -> Option<Result<Schema, RegistryFailure>> {
        let known = self.entries.get(place)?;
        (known.schema.is_ok() || now < known.at + FAILURE_TIME).then(|| known.schema.clone())
    }

    /// Stores an outcome. `text_bytes` is the size of the schema's text with its references.
    pub(crate) fn insert(
        &mut self,
        place: SchemaPlace,
        schema: Result<Schema, RegistryFailure>,
        text_bytes: usize,
        now: Instant,
    ) {
        self.text_bytes += text_bytes;
        match self.entries.insert(place.clone(), LoadOutcome { schema, text_bytes, at: now }) {
            Some(replaced) => self.text_bytes -= replaced.text_bytes,
            None => self.order.push_back(place),
        }
        while self.order.len() > ENTRIES_MAX || (self.text_bytes > TEXT_BYTES_MAX && self.order.len() > 1) {
            let oldest = self.order.pop_front().and_then(|place| self.entries.remove(&place));
            self.text_bytes -= oldest.expect("each place in the order has an entry").text_bytes;
        }
    }
}
