//! Checks the records of one batch, in three steps: finds the schemas that they name, asks whether
//! these are accepted, and decodes the records. So no memory for decompression is held while the
//! registry is asked.

use std::collections::BTreeMap;
use std::rc::Rc;

use ailurus_record::{Limits, RecordError, RecordView, VerifiedBatch, WholeRecords, Workspace};
use ailurus_rt as rt;
use ailurus_schema::{Schema, SchemaKey, framing};
use ailurus_service::ValidationFailure;

use super::accepted::{AcceptedSchemas, AskLeader, NotAccepted};
use super::rules::{CheckedPart, SchemaRules};
use crate::worker::SchemaWorker;

/// The size of compressed records for which memory is taken at first, in bytes. A batch with a
/// larger record is read again with twice as much.
const RECORD_BYTES_FIRST: usize = 256 << 10;
/// Maximum size of a record in a compressed batch, in bytes.
const RECORD_BYTES_MAX: usize = 16 << 20;

/// Maximum number of schemas that the records of one batch name.
const SCHEMAS_MAX: usize = 10_000;

/// Records are decoded together until they have this many bytes.
const DECODE_BYTES: usize = 256 << 10;

/// The schema that a part of a record names, and the two pieces of its data.
struct FramedPart<'a> {
    key: SchemaKey,
    data: [&'a [u8]; 2],
}

/// Finds the schema of a part of a record, in a header or else in its first bytes. A part that is
/// null needs none.
#[inline]
fn framed<'a>(record: &RecordView<'a>, part: CheckedPart) -> Result<Option<FramedPart<'a>>, &'static str> {
    let Some(bytes) = (if part == CheckedPart::Key { record.key } else { record.value }) else { return Ok(None) };
    let (prefixed, rest, fault) = match record.last_header(part.header()) {
        Some(header) => (header, bytes, "its header names no schema"),
        None => (bytes, &[][..], "it does not begin with the id of a schema"),
    };
    framing::split(prefixed).map(|(key, first)| Some(FramedPart { key, data: [first, rest] })).ok_or(fault)
}

/// The check of a batch while it is verified, with the schemas that the shard remembers. Nearly all
/// batches need no other.
pub(crate) struct FirstLook<'a> {
    accepted: &'a AcceptedSchemas,
    rules: &'a SchemaRules,
    /// The latest schema that was found to be accepted, by the place of its rule.
    latest: [Option<SchemaKey>; 2],
    valid_records: i32,
}

impl<'a> FirstLook<'a> {
    pub(crate) fn new(accepted: &'a AcceptedSchemas, rules: &'a SchemaRules) -> Self {
        FirstLook { accepted, rules, latest: [None; 2], valid_records: 0 }
    }

    /// Counts the record if it is known to meet all rules.
    #[inline]
    pub(crate) fn at(&mut self, record: RecordView<'_>) {
        let is_valid =
            self.rules.0.iter().zip(&mut self.latest).all(|(rule, latest)| match framed(&record, rule.part) {
                Ok(Some(FramedPart { key, .. })) if *latest == Some(key) => true,
                Ok(Some(FramedPart { key, .. })) => {
                    *latest = (!rule.decodes && self.accepted.is_fresh(rule, key)).then_some(key);
                    latest.is_some()
                }
                Ok(None) => true,
                Err(_) => false,
            });
        self.valid_records += i32::from(is_valid);
    }

    /// Returns whether each record of `batch` is known to be valid.
    pub(crate) fn has_cleared(&self, batch: &VerifiedBatch) -> bool {
        self.valid_records == batch.header.records_count
    }
}

/// Checks each record of a batch, and waits for the registry until `deadline` at most.
pub(crate) async fn check(
    accepted: &Rc<AcceptedSchemas>,
    ask: AskLeader<'_>,
    rules: &SchemaRules,
    batch: &VerifiedBatch,
    deadline: rt::Instant,
    workspace: &impl Workspace,
) -> Result<(), ValidationFailure> {
    let mut bytes_max = RECORD_BYTES_FIRST;
    let open = async |bytes_max| WholeRecords::open(&batch.bytes, &Limits::PRODUCE, bytes_max, workspace).await;
    let named = loop {
        match named_schemas(open(bytes_max).await?, rules).await {
            Err(ValidationFailure::Unreadable(RecordError::TooLarge { .. })) if bytes_max < RECORD_BYTES_MAX => {
                bytes_max *= 2;
            }
            named => break named?,
        }
    };
    let mut parsed = BTreeMap::new();
    for ((place, key), index) in named {
        let rule = &rules.0[place];
        match accepted.accept(ask, rule, key, deadline).await {
            Ok(schema) => parsed.extend(schema.map(|schema| (key, schema))),
            Err(NotAccepted::Refused(reason)) => return Err(invalid(index, rule.part, &reason)),
            Err(NotAccepted::Unavailable) => {
                return Err(ValidationFailure::Unavailable("the schema registry does not answer"));
            }
        }
    }
    if parsed.is_empty() { Ok(()) } else { decode(open(bytes_max).await?, rules, &parsed, &accepted.worker).await }
}

/// Returns the schemas that the records name, by the place of their rule. Each comes with the first
/// record that names it.
async fn named_schemas(
    mut records: WholeRecords<'_, impl Workspace>,
    rules: &SchemaRules,
) -> Result<BTreeMap<(usize, SchemaKey), i32>, ValidationFailure> {
    let (mut named, mut index) = (BTreeMap::new(), 0);
    while let Some(record) = records.next().await? {
        for (place, rule) in rules.0.iter().enumerate() {
            if let Some(part) = framed(&record, rule.part).map_err(|reason| invalid(index, rule.part, reason))? {
                named.entry((place, part.key)).or_insert(index);
            }
            if named.len() > SCHEMAS_MAX {
                return Err(invalid(index, rule.part, &format!("a batch may name {SCHEMAS_MAX} schemas")));
            }
        }
        index += 1;
        rt::yield_if_needed().await;
    }
    Ok(named)
}

/// Decodes the parts of the records with their schemas, on the thread pool.
async fn decode(
    mut records: WholeRecords<'_, impl Workspace>,
    rules: &SchemaRules,
    schemas: &BTreeMap<SchemaKey, Schema>,
    worker: &SchemaWorker,
) -> Result<(), ValidationFailure> {
    let (mut parts, mut bytes, mut index) = (Vec::new(), 0, 0);
    while let Some(record) = records.next().await? {
        for rule in &rules.0 {
            if let Ok(Some(FramedPart { key, data })) = framed(&record, rule.part) {
                let part = UndecodedPart { index, part: rule.part, schema: schemas[&key].clone(), data: data.concat() };
                bytes += size_of_val(&part) + part.data.len();
                parts.push(part);
            }
        }
        if bytes >= DECODE_BYTES {
            let full = std::mem::take(&mut parts);
            worker.run(move || full.iter().try_for_each(UndecodedPart::check)).await?;
            bytes = 0;
        }
        index += 1;
    }
    worker.run(move || parts.iter().try_for_each(UndecodedPart::check)).await
}

/// A copy of a key or a value, for the thread pool.
struct UndecodedPart {
    /// The place of the record in its batch.
    index: i32,
    part: CheckedPart,
    schema: Schema,
    data: Vec<u8>,
}

impl UndecodedPart {
    fn check(&self) -> Result<(), ValidationFailure> {
        let refusal = |error| invalid(self.index, self.part, &format!("it does not fit its schema: {error}"));
        self.schema.check(&self.data).map_err(refusal)
    }
}

fn invalid(index: i32, part: CheckedPart, reason: &str) -> ValidationFailure {
    ValidationFailure::Invalid(
        index,
        format!("the {} of record {index} of the batch is refused: {reason}", part.name()),
    )
}
