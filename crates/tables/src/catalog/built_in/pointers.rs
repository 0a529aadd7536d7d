//! The state of the built-in catalog, and its records. `docs/formats/tables.md` describes them.

use std::collections::BTreeMap;
use std::ops::Bound;

use ailurus_model::Format;
use ailurus_replica::Receipt;
use ailurus_stm::{Loaded, LogRecord, Now, Stm, StmError, Tick};
use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::catalog::names::TableName;

const VERSION: u32 = Format::TablePointer.only_version();

/// Maximum length in bytes of a pointer's location, and of the names in one page of a listing.
pub(super) const TEXT_BYTES_MAX: usize = 8 << 10;
/// Maximum length in bytes of a key. Namespaces and topics have at most 249.
pub(super) const KEY_BYTES_MAX: usize = 499;

/// The entry of a table.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(crate) struct TablePointer {
    /// The topic whose rights apply, also after its deletion.
    pub(crate) topic: String,
    /// The number of the commit. Each commit in a table's folder has a higher one.
    pub(super) commit: u64,
    /// The URI of the current metadata file.
    pub(crate) location: String,
}

/// A request to the leader of the catalog. A key is `namespace.name`.
#[derive(Clone, Serialize, Deserialize)]
pub(super) enum PointerRequest {
    Get { key: String },
    List { after: String },
    Swap { key: String, expected: Option<TablePointer>, new: Option<TablePointer> },
}

/// The response to a [`PointerRequest`].
#[derive(PartialEq, Eq, Debug, Serialize, Deserialize)]
pub(super) enum PointerResponse {
    /// The entry after the request.
    Current(Option<TablePointer>),
    /// The next tables, and whether more follow.
    Page(Vec<TableName>, bool),
}

/// The new entry of a table, or its removal.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct PointerRecord {
    key: String,
    pointer: Option<TablePointer>,
}

/// The entries of all tables.
#[derive(Default)]
pub(super) struct PointerStm(BTreeMap<String, TablePointer>);

impl PointerStm {
    pub(super) fn decide(&self, request: PointerRequest, records: &mut Vec<PointerRecord>) -> PointerResponse {
        match request {
            PointerRequest::Swap { key, expected, new } if self.0.get(&key) == expected.as_ref() => {
                records.push(PointerRecord { key, pointer: new.clone() });
                PointerResponse::Current(new)
            }
            PointerRequest::Get { key } | PointerRequest::Swap { key, .. } => {
                PointerResponse::Current(self.0.get(&key).cloned())
            }
            PointerRequest::List { after } => self.page(after),
        }
    }

    fn page(&self, after: String) -> PointerResponse {
        let (mut names, mut bytes) = (Vec::new(), 0);
        for (key, TablePointer { topic, .. }) in self.0.range((Bound::Excluded(after), Bound::Unbounded)) {
            // Each of the three texts has a length of at most two bytes before it.
            bytes += key.len() + topic.len() + 6;
            if bytes > TEXT_BYTES_MAX {
                return PointerResponse::Page(names, true);
            }
            let (namespace, name) = key.rsplit_once('.').expect("a key has a namespace");
            names.push(TableName { namespace: namespace.to_owned(), name: name.to_owned(), topic: topic.clone() });
        }
        PointerResponse::Page(names, false)
    }

    fn replay(&mut self, PointerRecord { key, pointer }: &PointerRecord) {
        match pointer {
            Some(pointer) => self.0.insert(key.clone(), pointer.clone()),
            None => self.0.remove(key),
        };
    }
}

impl LogRecord for PointerRecord {
    type Error = &'static str;

    fn encode(&self) -> (Bytes, Option<Bytes>) {
        let value =
            |TablePointer { topic, commit, location }: &_| format!("{VERSION} {topic} {commit} {location}").into();
        (self.key.clone().into(), self.pointer.as_ref().map(value))
    }

    fn decode(key: &[u8], value: Option<&[u8]>) -> Result<Option<Self>, Self::Error> {
        let key = str::from_utf8(key).ok().filter(|key| key.contains('.') && key.len() <= KEY_BYTES_MAX);
        let pointer =
            value.map(|value| parse(value).ok_or("the value is no pointer of a known version")).transpose()?;
        Ok(Some(PointerRecord { key: key.ok_or("the key is no name of a table")?.to_owned(), pointer }))
    }
}

fn parse(value: &[u8]) -> Option<TablePointer> {
    let mut fields = str::from_utf8(value).ok()?.splitn(4, ' ');
    fields.next().filter(|version| version.parse() == Ok(VERSION))?;
    let (topic, commit) = (fields.next()?.to_owned(), fields.next()?.parse().ok()?);
    Some(TablePointer { topic, commit, location: fields.next()?.to_owned() })
}

impl Stm for PointerStm {
    type Record = PointerRecord;
    type Effects = Vec<PointerRecord>;
    type EffectSink = ();
    type Error = StmError;

    /// A lost record leaves an older pointer, which the markers in the store reveal.
    fn load(&mut self, _: Now, loaded: Loaded<PointerRecord>) {
        if let Loaded::Record(record) = loaded {
            self.replay(&record);
        }
    }

    fn take_records(effects: &mut Self::Effects) -> Vec<PointerRecord> {
        std::mem::take(effects)
    }

    fn appended(&mut self, _: Now, records: &[PointerRecord], _: &mut Self::Effects) {
        records.iter().for_each(|record| self.replay(record));
    }

    /// A decision changes nothing by itself, so there is nothing to undo.
    fn append_failed(&mut self, _: Now, _: &[PointerRecord], _: StmError, _: &mut Self::Effects) {}

    fn next_deadline(&self) -> Option<Tick> {
        None
    }

    fn on_time(&mut self, _: Now, _: &mut Self::Effects) {}

    fn close(self, _: StmError) -> Self::Effects {
        Vec::new()
    }

    fn deliver((): &(), _: Self::Effects, _: Option<Receipt>) {}
}

#[cfg(test)]
mod tests {
    use super::*;

    fn pointer(commit: u64) -> TablePointer {
        TablePointer { topic: "a.b".into(), commit, location: "file:///my lake/metadata/x.metadata.json".into() }
    }

    /// Clusters at format level 3 have stored these bytes.
    #[test]
    fn the_stored_bytes_of_version_1_stay_readable() {
        let stored = "1 a.b 7 file:///my lake/metadata/x.metadata.json";
        for (pointer, value) in [(Some(pointer(7)), Some(Bytes::from(stored))), (None, None)] {
            let record = PointerRecord { key: "kafka.a_b".into(), pointer };
            assert_eq!(record.encode(), ("kafka.a_b".into(), value.clone()));
            assert_eq!(PointerRecord::decode(b"kafka.a_b", value.as_deref()), Ok(Some(record)));
        }
        for (key, value) in [("kafka.t", "2 t 7 x"), ("kafka.t", "1 t 7"), ("kafka.t", "1 t x x"), ("t", "1 t 7 x")] {
            assert!(PointerRecord::decode(key.as_bytes(), Some(value.as_bytes())).is_err(), "{key} {value}");
        }
    }

    #[test]
    fn only_the_expected_entry_is_replaced() {
        let mut stm = PointerStm::default();
        let steps = [
            (None, Some(1), Some(1)),
            (None, Some(5), Some(1)),
            (Some(1), Some(2), Some(2)),
            (Some(1), None, Some(2)),
            (Some(2), None, None),
            (Some(2), Some(3), None),
        ];
        for (expected, new, after) in steps {
            let (expected, new, mut records) = (expected.map(pointer), new.map(pointer), Vec::new());
            let response = stm.decide(PointerRequest::Swap { key: "kafka.t".into(), expected, new }, &mut records);
            records.iter().for_each(|record| stm.replay(record));
            assert_eq!(response, PointerResponse::Current(after.map(pointer)));
            assert_eq!(stm.0.get("kafka.t").cloned(), after.map(pointer));
        }
    }

    #[test]
    fn small_pages_list_every_table_once() {
        let stm = PointerStm((0..2000).map(|number| (format!("kafka.t{number}"), pointer(1))).collect());
        let mut listed: Vec<String> = Vec::new();
        while let PointerResponse::Page(names, has_more) = stm.page(listed.last().cloned().unwrap_or_default()) {
            assert!(postcard::to_vec(&names).unwrap().len() <= TEXT_BYTES_MAX);
            listed.extend(names.iter().map(TableName::to_string));
            if !has_more {
                break;
            }
        }
        assert!(listed.iter().eq(stm.0.keys()));
    }
}
