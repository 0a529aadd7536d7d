//! Checks the records of one batch.

use ailurus_record::{Limits, RecordView, VerifiedBatch, WholeRecords, Workspace, all_records};
use ailurus_rt as rt;
use ailurus_schema::{Schema, SchemaKey, framing};

use super::accepted::{AcceptedSchemas, AskLeader, NotAccepted};
use super::rules::{PartRule, RecordPart, SchemaRules, ValidationFailure};

/// The sizes of compressed records for which memory is taken, in bytes. Few batches need the second
/// one. A larger record is refused.
const RECORD_BYTES_MAX: [usize; 2] = [256 << 10, 16 << 20];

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
fn framed<'a>(record: &RecordView<'a>, part: RecordPart) -> Result<Option<FramedPart<'a>>, &'static str> {
    let Some(bytes) = (if part == RecordPart::Key { record.key } else { record.value }) else { return Ok(None) };
    let (prefixed, rest, fault) = match record.last_header(part.header()) {
        Some(header) => (header, bytes, "its header names no schema"),
        None => (bytes, &[][..], "it does not begin with the id of a schema"),
    };
    framing::split(prefixed).map(|(key, first)| Some(FramedPart { key, data: [first, rest] })).ok_or(fault)
}

/// Returns whether an uncompressed batch meets all rules, as far as that is known without waiting.
pub(crate) fn is_known_valid(accepted: &AcceptedSchemas, rules: &SchemaRules, batch: &VerifiedBatch) -> bool {
    rules.0.iter().all(|rule| {
        let mut last = None;
        let is_valid = |record: RecordView<'_>| match framed(&record, rule.part) {
            Ok(Some(FramedPart { key, .. })) => last.replace(key) == Some(key) || accepted.is_fresh(rule, key),
            Ok(None) => true,
            Err(_) => false,
        };
        !rule.decodes && all_records(batch, is_valid)
    })
}

/// Checks each record of a batch, and returns the first fault.
pub(crate) async fn check(
    accepted: &AcceptedSchemas,
    ask: AskLeader<'_>,
    rules: &SchemaRules,
    batch: &VerifiedBatch,
    workspace: &impl Workspace,
) -> Result<(), ValidationFailure> {
    let check = async |bytes_max| {
        let mut records = WholeRecords::open(&batch.bytes, &Limits::PRODUCE, bytes_max, workspace).await?;
        let mut check = BatchCheck { accepted, ask, last: [None, None], undecoded: Vec::new(), undecoded_bytes: 0 };
        let mut index = 0;
        while let Some(record) = records.next().await? {
            for rule in &rules.0 {
                check.part(index, &record, rule).await?;
            }
            index += 1;
            rt::yield_if_needed().await;
        }
        check.decode().await
    };
    match check(RECORD_BYTES_MAX[0]).await {
        Err(ValidationFailure::Unreadable(_)) => check(RECORD_BYTES_MAX[1]).await,
        checked => checked,
    }
}

/// The check of one batch.
struct BatchCheck<'a> {
    accepted: &'a AcceptedSchemas,
    ask: AskLeader<'a>,
    /// The schemas of the previous key and the previous value.
    last: [Option<(SchemaKey, Option<Schema>)>; 2],
    /// The data that is still to be decoded, with the place of its record in the batch.
    undecoded: Vec<(i32, RecordPart, Schema, Vec<u8>)>,
    undecoded_bytes: usize,
}

impl BatchCheck<'_> {
    async fn part(&mut self, index: i32, record: &RecordView<'_>, rule: &PartRule) -> Result<(), ValidationFailure> {
        let FramedPart { key, data } = match framed(record, rule.part) {
            Ok(Some(framed)) => framed,
            Ok(None) => return Ok(()),
            Err(reason) => return self.refuse(index, rule.part, reason).await,
        };
        let last = rule.part as usize;
        if self.last[last].as_ref().is_none_or(|(known, _)| *known != key) {
            self.last[last] = match Box::pin(self.accepted.accept(self.ask, rule, key)).await {
                Ok(parsed) => Some((key, parsed)),
                Err(NotAccepted::Refused(reason)) => return self.refuse(index, rule.part, &reason).await,
                Err(NotAccepted::Unavailable) => return Err(ValidationFailure::Unavailable),
            };
        }
        if let Some((_, Some(schema))) = &self.last[last] {
            let entry = (index, rule.part, schema.clone(), data.concat());
            self.undecoded_bytes += size_of_val(&entry) + entry.3.len();
            self.undecoded.push(entry);
        }
        if self.undecoded_bytes >= DECODE_BYTES { self.decode().await } else { Ok(()) }
    }

    /// Refuses a record, unless an earlier one does not decode.
    async fn refuse(&mut self, index: i32, part: RecordPart, reason: &str) -> Result<(), ValidationFailure> {
        self.decode().await?;
        Err(invalid(index, part, reason))
    }

    async fn decode(&mut self) -> Result<(), ValidationFailure> {
        if self.undecoded.is_empty() {
            return Ok(());
        }
        self.undecoded_bytes = 0;
        let undecoded = std::mem::take(&mut self.undecoded);
        let decode = move || {
            undecoded.iter().try_for_each(|(index, part, schema, data)| {
                schema
                    .check(data)
                    .map_err(|error| invalid(*index, *part, &format!("it does not fit its schema: {error}")))
            })
        };
        Box::pin(self.accepted.worker.run(decode)).await
    }
}

fn invalid(index: i32, part: RecordPart, reason: &str) -> ValidationFailure {
    ValidationFailure::Invalid(
        index,
        format!("the {} of record {index} of the batch is refused: {reason}", part.name()),
    )
}
