//! Tests of the state with its log: what is loaded equals what was written, also after compaction.

use std::collections::BTreeMap;
use std::sync::Arc;

use ailurus_schema::SchemaFormat;
use ailurus_stm::LogRecord;
use bytes::Bytes;
use proptest::prelude::*;

use super::RegistryState;
use super::rules::{NewVersion, VersionChoice};
use crate::stored::record::{RegistryRecord, SubjectVersion};
use crate::stored::schema::{SchemaGuid, StoredSchema};
use crate::subject::context_of;

const SUBJECTS: [&str; 3] = ["a", "b", ":.x:a"];

type Log = Vec<(Bytes, Option<Bytes>)>;

fn load(log: &Log) -> RegistryState {
    let mut state = RegistryState::default();
    let records = log.iter().filter_map(|(key, value)| RegistryRecord::decode(key, value.as_deref()).unwrap());
    records.for_each(|record| state.replay(record));
    state
}

/// Keeps the last record of each key, and no tombstone.
fn compact(log: &Log) -> Log {
    let last: BTreeMap<_, _> = log.iter().enumerate().map(|(place, (key, _))| (key, place)).collect();
    log.iter()
        .enumerate()
        .filter(|(place, (key, value))| last[key] == *place && value.is_some())
        .map(|(_, it)| it.clone())
        .collect()
}

fn new_version(text: &str) -> NewVersion {
    let guid = SchemaGuid::fingerprint(SchemaFormat::Avro, text, &[]);
    let schema =
        StoredSchema { format: SchemaFormat::Avro, text: text.into(), references: [].into(), contract: None, guid };
    NewVersion { schema: Arc::new(schema), guids: [guid; 3], id: None, number: None }
}

proptest! {
    #[test]
    fn no_id_is_given_twice_and_a_compacted_log_has_the_same_state(
        steps in proptest::collection::vec((0..8u8, 0..3usize, 1..5i32, any::<bool>()), 0..60),
    ) {
        let (mut state, mut log, mut texts) = (RegistryState::default(), Log::new(), BTreeMap::new());
        for (kind, subject, number, is_permanent) in steps {
            let (subject, mut records) = (SUBJECTS[subject], Vec::new());
            let is_refused = match kind {
                0..3 => {
                    let (_, version) = state.register(subject, new_version(&number.to_string()), &mut records).unwrap();
                    prop_assert_eq!(*texts.entry((context_of(subject), version.id)).or_insert(number), number);
                    false
                }
                3..5 => state.delete_version(subject, VersionChoice::Number(number), is_permanent, &mut records).is_err(),
                5..7 => state.delete_subject(subject, is_permanent, &mut records).is_err(),
                _ => {
                    log = compact(&log);
                    true
                }
            };
            prop_assert_eq!(is_refused, records.is_empty());
            log.extend(records.iter().map(LogRecord::encode));
            records.into_iter().for_each(|record| state.replay(record));
            prop_assert_eq!(&load(&log), &state);
        }
    }
}

fn log_of(records: &[(&'static str, Option<&'static str>)]) -> Log {
    records.iter().map(|(key, value)| (Bytes::from(*key), value.map(Bytes::from))).collect()
}

#[test]
fn the_records_have_the_usual_form() {
    let (state, mut records) = (RegistryState::default(), Vec::new());
    state.register("s", new_version("\"int\""), &mut records).unwrap();
    records.extend([
        RegistryRecord::DeleteSubject("s".into(), None),
        RegistryRecord::Mode(String::new(), Some(Default::default())),
    ]);
    records.push(RegistryRecord::HighestId(String::new(), 9));
    let expected = log_of(&[
        (
            r#"{"keytype":"SCHEMA","subject":"s","version":1,"magic":1}"#,
            Some(
                r#"{"subject":"s","version":1,"id":1,"md5":"v6PVfyegG2r3w3QSaMn4ow==","schema":"\"int\"","deleted":false}"#,
            ),
        ),
        (r#"{"keytype":"DELETE_SUBJECT","subject":"s","magic":0}"#, None),
        (r#"{"keytype":"MODE","magic":0}"#, Some(r#"{"mode":"READWRITE"}"#)),
        (r#"{"keytype":"NOOP","subject":":.:","magic":0}"#, Some(r#"{"highestId":9}"#)),
    ]);
    assert_eq!(records.iter().map(LogRecord::encode).collect::<Log>(), expected);
}

#[test]
fn the_log_of_another_registry_is_read_and_its_deleted_ids_are_kept() {
    let log = log_of(&[
        (r#"{"keytype":"NOOP","magic":0}"#, None),
        (r#"{"keytype":"CONTEXT","tenant":"default","context":".x","magic":0}"#, Some("{}")),
        (r#"{"subject":null,"magic":0,"keytype":"CONFIG"}"#, Some(r#"{"compatibilityLevel":"FULL","alias":"z"}"#)),
        (
            r#"{"keytype":"SCHEMA","subject":"s","version":1,"magic":1,"seq":3,"node":0}"#,
            Some(r#"{"subject":"s","version":1,"id":4,"schemaType":"JSON","references":null,"schema":"{}","ts":1}"#),
        ),
        (r#"{"keytype":"SCHEMA","subject":"t","version":1,"magic":1}"#, Some(r#"{"id":8,"schema":"\"int\""}"#)),
        (r#"{"keytype":"SCHEMA","subject":"t","version":1,"magic":1}"#, None),
        (r#"{"keytype":"DELETE_SUBJECT","subject":"s","magic":0}"#, Some(r#"{"subject":"s","version":1}"#)),
    ]);
    let (state, mut records) = (load(&log), Vec::new());
    let version = state.version("s", 1).unwrap();
    assert_eq!((version.id, version.is_deleted, version.schema.format), (4, true, SchemaFormat::Json));
    assert!(state.config("s").level.unwrap().is_forward() && !version.schema.is_plain());
    state.keep_deleted_ids(&mut records);
    assert_eq!(records, [RegistryRecord::HighestId(String::new(), 8)]);
}

#[test]
fn a_load_keeps_committed_transactions_and_skips_the_ids_of_unread_records() {
    use ailurus_partition::TransactionOutcome::{Abort, Commit};
    use ailurus_stm::Loaded::{Lost, Marker, Pending};
    let version = |subject: &str, id| {
        let version = SubjectVersion { id, is_deleted: false, schema: new_version(subject).schema };
        RegistryRecord::Version(subject.to_owned(), 1, Some(version))
    };
    let mut state = RegistryState::default();
    let entries = [
        Lost(2),
        Pending(7, version("a", 1)),
        Pending(8, version("b", 2)),
        Marker(7, Commit),
        Marker(8, Abort),
        Pending(8, version("c", 2)),
    ];
    entries.into_iter().for_each(|entry| state.load_entry(entry));
    state.end_load();
    assert_eq!((state.counts().versions, state.version("a", 1).unwrap().id, state.highest_id("")), (1, 1, 4));
}

#[test]
fn a_deletion_outlasts_compaction_however_its_keys_were_spelled() {
    let mut log = log_of(&[
        (r#"{"subject":"s","version":1,"magic":1,"keytype":"SCHEMA"}"#, Some(r#"{"id":1,"schema":"1"}"#)),
        (r#"{"keytype": "SCHEMA", "subject": "s", "version": 1}"#, Some(r#"{"id":1,"schema":"1","deleted":true}"#)),
        (r#"{"subject":"s","magic":0,"keytype":"CONFIG"}"#, Some(r#"{"compatibilityLevel":"FULL"}"#)),
    ]);
    let (mut state, mut records) = (load(&log), Vec::new());
    state.delete_subject("s", true, &mut records).unwrap();
    state.spellings.copy_tombstones(&mut records);
    log.extend(records.iter().map(LogRecord::encode));
    records.into_iter().for_each(|record| state.replay(record));
    assert_eq!(
        compact(&log),
        log_of(&[(r#"{"keytype":"NOOP","subject":":.:","magic":0}"#, Some(r#"{"highestId":1}"#))])
    );
    assert_eq!(load(&compact(&log)), state);
}
