//! The records of `__transaction_state`, encoded as by Apache Kafka, so that tools which read the
//! topic work. `docs/formats/transaction-state.md` has the layout.

use ailurus_model::Format;
use ailurus_partition::TransactionOutcome;
use bytes::{BufMut, Bytes};

use super::state::{
    ProducerIdAndEpoch, TransactionMetadata, TransactionPartitions, TransactionState, TransactionVersion,
};
use crate::codec::{FormatError, RecordDecoder, put_compact_list, put_compact_string, put_string, put_uvarint};

const KEY: i16 = 0;
/// The version of values that is written. It is the first flexible one, and the highest known.
const VALUE: i16 = Format::TransactionRecord.only_version() as i16;

const PREVIOUS_ID_TAG: u32 = 0;
const NEXT_ID_TAG: u32 = 1;
const VERSION_TAG: u32 = 2;
/// The tag of [`TransactionMetadata::previous`]. Kafka does not store the epoch, and skips unknown
/// tags.
const PREVIOUS_TAG: u32 = 10_000;

/// The states, in the order of Kafka's numbers. Kafka never stores its two further states.
const STATES: [TransactionState; 6] = [
    TransactionState::Empty,
    TransactionState::Ongoing,
    TransactionState::Prepare(TransactionOutcome::Commit),
    TransactionState::Prepare(TransactionOutcome::Abort),
    TransactionState::Complete(TransactionOutcome::Commit),
    TransactionState::Complete(TransactionOutcome::Abort),
];

/// A record of `__transaction_state`.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct TransactionRecord {
    /// The transactional id.
    pub id: String,
    /// The new state of the id. `None` for a tombstone.
    pub value: Option<TransactionMetadata>,
}

impl TransactionRecord {
    /// Encodes the record as key and value. A tombstone has no value.
    pub fn encode(&self) -> (Bytes, Option<Bytes>) {
        let mut key = KEY.to_be_bytes().to_vec();
        put_string(&mut key, &self.id);
        (key.into(), self.value.as_ref().map(encode_value))
    }

    /// Decodes a record. Returns `Ok(None)` if the version of the key is unknown.
    pub fn decode(key: &[u8], value: Option<&[u8]>) -> Result<Option<Self>, FormatError> {
        let mut key = RecordDecoder::new(key);
        if key.i16("key version")? != KEY {
            return Ok(None);
        }
        Ok(Some(TransactionRecord { id: key.string("transactional id")?, value: value.map(decode_value).transpose()? }))
    }
}

fn encode_value(value: &TransactionMetadata) -> Bytes {
    let mut out = Vec::with_capacity(96);
    out.put_i16(VALUE);
    out.put_i64(value.producer.id);
    out.put_i16(value.producer.epoch);
    out.put_i32(value.timeout_ms);
    out.put_u8(STATES.iter().position(|state| *state == value.state).expect("all states are listed") as u8);
    if value.state == TransactionState::Empty {
        put_uvarint(&mut out, 0);
    } else {
        put_compact_list(&mut out, value.partitions.iter(), |out, (topic, numbers)| {
            put_compact_string(out, topic);
            put_compact_list(out, numbers.iter(), |out, number| out.put_i32(*number));
            put_uvarint(out, 0);
        });
    }
    out.put_i64(value.updated_ms);
    out.put_i64(value.started_ms);
    put_tagged_fields(&mut out, value);
    out.into()
}

fn put_tagged_fields(out: &mut Vec<u8>, value: &TransactionMetadata) {
    let previous_id = value.previous.map(|previous| previous.id).filter(|id| *id != value.producer.id);
    let both = |previous: ProducerIdAndEpoch| [&previous.id.to_be_bytes()[..], &previous.epoch.to_be_bytes()].concat();
    let fields = [
        previous_id.map(|id| (PREVIOUS_ID_TAG, id.to_be_bytes().to_vec())),
        value.next_id.map(|id| (NEXT_ID_TAG, id.to_be_bytes().to_vec())),
        (value.version == TransactionVersion::Two).then(|| (VERSION_TAG, 2i16.to_be_bytes().to_vec())),
        value.previous.map(|previous| (PREVIOUS_TAG, both(previous))),
    ];
    put_uvarint(out, fields.iter().flatten().count() as u32);
    for (tag, bytes) in fields.into_iter().flatten() {
        put_uvarint(out, tag);
        put_uvarint(out, bytes.len() as u32);
        out.put_slice(&bytes);
    }
}

fn decode_value(bytes: &[u8]) -> Result<TransactionMetadata, FormatError> {
    let mut reader = RecordDecoder::new(bytes);
    reader.version("transaction value", VALUE, VALUE)?;
    let mut value = TransactionMetadata {
        producer: decode_producer(&mut reader)?,
        timeout_ms: reader.i32("timeout")?,
        state: decode_state(&mut reader)?,
        partitions: decode_partitions(&mut reader)?,
        updated_ms: reader.i64("update time")?,
        started_ms: reader.i64("start time")?,
        previous: None,
        next_id: None,
        version: TransactionVersion::One,
    };
    reader.tags(|tag, mut field| {
        match tag {
            NEXT_ID_TAG => value.next_id = Some(field.i64("next producer id")?).filter(|id| *id >= 0),
            VERSION_TAG if field.i16("transaction version")? >= 2 => value.version = TransactionVersion::Two,
            PREVIOUS_TAG => value.previous = Some(decode_producer(&mut field)?),
            _ => {}
        }
        Ok(())
    })?;
    match value.producer.id >= 0 && value.producer.epoch >= 0 {
        true => Ok(value),
        false => Err(FormatError::Invalid("producer")),
    }
}

fn decode_producer(reader: &mut RecordDecoder<'_>) -> Result<ProducerIdAndEpoch, FormatError> {
    Ok(ProducerIdAndEpoch { id: reader.i64("producer id")?, epoch: reader.i16("producer epoch")? })
}

fn decode_state(reader: &mut RecordDecoder<'_>) -> Result<TransactionState, FormatError> {
    let [number] = reader.array("state")?;
    STATES.get(usize::from(number)).copied().ok_or(FormatError::Invalid("state"))
}

fn decode_partitions(reader: &mut RecordDecoder<'_>) -> Result<TransactionPartitions, FormatError> {
    let topics = reader.nullable_list("topics", |reader| {
        let topic = reader.string("topic")?;
        let numbers = reader.list("partitions", |reader| reader.i32("partition"))?;
        reader.skip_tags()?;
        Ok((topic, numbers.into_iter().collect()))
    })?;
    Ok(topics.into_iter().flatten().collect())
}
