//! `ailurus produce`: writes records from standard input or a file to a topic.

mod encoding;
mod text;
mod timestamps;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, BufRead, BufReader, IsTerminal, Read, Seek};
use std::os::fd::AsFd;
use std::path::PathBuf;
use std::rc::Rc;

use ailurus_client::error::plain;
use ailurus_client::{ClientError, Delivered, Producer, ProducerConfig, ProducerRecord, no_partition};
use ailurus_model::Acks;
use ailurus_record::Codec;
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use bytes::Bytes;
use clap::Args;
use indicatif::ProgressBar;
use serde_json::json;

use crate::args::names;
use crate::args::units::counted;
use crate::output::activity;
use crate::output::error::{CommandError, Missing};
use crate::output::message::{Header, InputRecord, from_json};
use crate::output::report::{Output, ProgressUnit, Section, print, tell};
use crate::output::template::{InputTemplate, ReadError, parse_header, unescape};
use crate::session::Session;
use encoding::{AddressedRecord, EncodingFlags, RecordEncoding};
use text::{ForeignEncoding, MARK, Text};
use timestamps::{InputTimestamps, TimestampUnit};

/// The maximum number of records that are read before they are sent.
const READ_RECORDS_MAX: usize = 1000;

/// Size of the buffers for the input.
const BUFFER_BYTES: usize = 256 << 10;

/// Write records to a topic, from standard input or a file.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    echo hello | ailurus produce orders\n  \
    ailurus produce orders --file records.txt       one record per line\n  \
    ailurus produce orders -K '\\t' < pairs.tsv      a tab between key and value\n  \
    ailurus produce orders --whole -k order-17 -H source=web < order.json\n  \
    ailurus produce orders -f '%k %p %s\\n' --file records.txt\n  \
    ailurus produce orders --encode < orders.jsonl  with schema orders-value\n  \
    ailurus consume orders -f json -e | ailurus produce copy -f json\n\n\
    Formats for -f:\n  \
    json, with one object per line like those that `consume -f json` prints; or\n  \
    %k key      %s value      %h headers    %t topic    %p partition\n  \
    %k{hex}     %s{hex}       %k{base64}    %s{base64}\n  \
    %T timestamp in milliseconds, %T{iso} as 2026-01-31T12:00:00Z\n  \
    \\n line break, \\t tab, \\xHH any byte, %% per cent sign")]
pub(crate) struct Produce {
    /// The topic. Can be left out if the input names it (%t, or "topic" in JSON).
    topic: Option<String>,
    /// Partition for all records; -1 for the default [default: chosen by key, or in turn].
    #[arg(short, long, value_name = "N", allow_negative_numbers = true, value_parser = clap::value_parser!(i32).range(-1..))]
    partition: Option<i32>,
    /// Key for all records.
    #[arg(short, long, value_name = "KEY")]
    key: Option<String>,
    /// Separator of key and value in each line, like : or '\t'. A line without it is a value
    /// without a key.
    #[arg(short = 'K', long, value_name = "TEXT", conflicts_with_all = ["key", "input"])]
    key_delimiter: Option<String>,
    /// Header for all records; can be repeated.
    #[arg(short = 'H', long = "header", value_name = "NAME=VALUE", value_parser = parse_header_flag)]
    headers: Vec<Header>,
    /// Format of the input: json, or a format as shown below.
    #[arg(short = 'f', long = "input", value_name = "FORMAT", default_value = "%s\\n")]
    input: String,
    /// Read this file instead of standard input.
    #[arg(long, value_name = "PATH", value_hint = clap::ValueHint::FilePath)]
    file: Option<PathBuf>,
    /// Keep a byte order mark and carriage returns, and accept any encoding.
    #[arg(long)]
    binary: bool,
    /// Choose partitions by key or in turn, even if the input names them.
    #[arg(long, conflicts_with = "partition")]
    ignore_partitions: bool,
    /// The unit of the timestamps in the input [default: by their digits: 10 s, 16 us, 19 ns, else
    /// ms].
    #[arg(long, value_enum, value_name = "UNIT", hide_possible_values = true)]
    timestamp_unit: Option<TimestampUnit>,
    /// Write the whole input as one record, byte for byte.
    #[arg(long, conflicts_with_all = ["input", "key_delimiter"])]
    whole: bool,
    /// Write empty values as null, which deletes the key on a compacted topic.
    #[arg(short = 'Z', long, visible_alias = "tombstone")]
    empty_is_null: bool,
    /// Compression: none, gzip, snappy, lz4 or zstd.
    #[arg(short = 'z', long, visible_alias = "compression-codec", value_name = "CODEC", default_value = "none", value_parser = parse_codec)]
    compression: Codec,
    /// Acknowledgement to wait for: all (flushed by a majority), 1 (written by the leader) or 0
    /// (none).
    #[arg(short, long, value_name = "ACKS", default_value = "all", value_parser = parse_acks, allow_hyphen_values = true)]
    acks: Acks,
    /// Fail if the topic does not exist, instead of letting the broker create it.
    #[arg(long)]
    no_create: bool,
    /// Print the partition and offset of every batch.
    #[arg(long)]
    report: bool,
    #[command(flatten)]
    encoding: EncodingFlags,
}

/// Parses `NAME=VALUE`, or rpk's `NAME:VALUE`.
fn parse_header_flag(text: &str) -> Result<Header, String> {
    parse_header(&if text.contains('=') { text.to_owned() } else { text.replacen(':', "=", 1) })
}

fn parse_codec(text: &str) -> Result<Codec, String> {
    Codec::from_name(text).ok_or_else(|| format!("`{text}` is not supported: use none, gzip, snappy, lz4 or zstd"))
}

fn parse_acks(text: &str) -> Result<Acks, String> {
    match text {
        "all" | "-1" => Ok(Acks::All),
        "1" | "leader" => Ok(Acks::Leader),
        "0" | "none" => Ok(Acks::None),
        _ => Err(format!("`{text}` is not supported: use all, 1 or 0")),
    }
}

/// The rule by which the input is split into records.
#[derive(Clone, Debug)]
enum Cutter {
    Json,
    Whole,
    Lines(Vec<u8>),
    Template(InputTemplate),
}

impl Cutter {
    fn read(&self, input: &mut dyn BufRead) -> Result<Option<InputRecord>, ReadError> {
        match self {
            Cutter::Template(template) => template.read(input),
            Cutter::Whole => {
                let mut value = Vec::new();
                input.read_to_end(&mut value)?;
                Ok(Some(InputRecord { value: Some(value.into()), ..InputRecord::default() }))
            }
            Cutter::Lines(delimiter) => Ok(read_line(input)?.map(|line| split_key(line, delimiter))),
            Cutter::Json => {
                while let Some(line) = read_line(input)? {
                    // Files that were joined have a mark in the middle.
                    let text = str::from_utf8(line.strip_prefix(MARK).unwrap_or(&line)).map_err(|_| {
                        ReadError::Malformed("it is not UTF-8, as JSON must be; value_base64 takes any bytes".into())
                    })?;
                    if !text.trim().is_empty() {
                        return from_json(text).map(Some).map_err(ReadError::Malformed);
                    }
                }
                Ok(None)
            }
        }
    }

    /// Returns the bytes that separate fields and records, or `None` if there is only one record.
    fn delimiters(&self) -> Option<Vec<u8>> {
        match self {
            Cutter::Whole => None,
            Cutter::Json => Some(b"\n".to_vec()),
            Cutter::Lines(delimiter) => Some([&delimiter[..], b"\n"].concat()),
            Cutter::Template(template) => Some(template.delimiters()),
        }
    }

    /// Returns whether the records may name their partitions.
    fn has_partitions(&self) -> bool {
        match self {
            Cutter::Json => true,
            Cutter::Template(template) => template.has_partition(),
            Cutter::Whole | Cutter::Lines(_) => false,
        }
    }
}

fn read_line(input: &mut dyn BufRead) -> Result<Option<Vec<u8>>, ReadError> {
    let mut line = Vec::new();
    if input.read_until(b'\n', &mut line)? == 0 {
        return Ok(None);
    }
    line.pop_if(|last| *last == b'\n');
    Ok(Some(line))
}

fn split_key(line: Vec<u8>, delimiter: &[u8]) -> InputRecord {
    let line = Bytes::from(line);
    let at = line.windows(delimiter.len()).position(|window| window == delimiter);
    match at {
        Some(at) => {
            let value = line.slice(at + delimiter.len()..);
            InputRecord { key: Some(line.slice(..at)), value: Some(value), ..InputRecord::default() }
        }
        None => InputRecord { value: Some(line), ..InputRecord::default() },
    }
}

/// The input with the rule for splitting it.
struct ProduceInput {
    reader: BufReader<Text<BufReader<Box<dyn Read + Send>>>>,
    cutter: Cutter,
    records: u64,
}

/// The result of reading a part of the input.
struct Haul {
    drafts: Vec<InputRecord>,
    end: Result<bool, CommandError>,
}

impl ProduceInput {
    fn new(input: impl Read + Send + 'static, cutter: Cutter, is_binary: bool) -> ProduceInput {
        let input = BufReader::with_capacity(BUFFER_BYTES, Box::new(input) as Box<dyn Read + Send>);
        let text = match cutter.delimiters().filter(|_| !is_binary) {
            Some(delimiters) => Text::new(input, delimiters),
            None => Text::exact(input),
        };
        ProduceInput { reader: BufReader::with_capacity(BUFFER_BYTES, text), cutter, records: 0 }
    }

    /// Reads the input up to its end or its first fault, and returns the highest partition that it
    /// names for each topic. `topic` replaces the topics of the input.
    fn highest_partitions(mut self, topic: Option<&str>) -> BTreeMap<String, i32> {
        let mut highest = BTreeMap::new();
        while let Ok(Some(draft)) = self.cutter.read(&mut self.reader) {
            if let Some((topic, partition)) = topic.map(str::to_owned).or(draft.topic).zip(draft.partition) {
                let known = highest.entry(topic).or_insert(partition);
                *known = partition.max(*known);
            }
        }
        highest
    }

    /// Blocks until there is at least one record, then also returns the records that are already
    /// buffered.
    fn haul(&mut self) -> Haul {
        let mut drafts = Vec::new();
        loop {
            match self.cutter.read(&mut self.reader) {
                Ok(Some(draft)) => drafts.push(draft),
                Ok(None) => return Haul { drafts, end: Ok(true) },
                Err(error) => {
                    let end = Err(self.fault(error, drafts.len()));
                    return Haul { drafts, end };
                }
            }
            let whole = matches!(self.cutter, Cutter::Whole);
            if whole || drafts.len() >= READ_RECORDS_MAX || !self.reader.buffer().contains(&b'\n') {
                self.records += drafts.len() as u64;
                return Haul { drafts, end: Ok(whole) };
            }
        }
    }

    fn fault(&self, error: ReadError, read: usize) -> CommandError {
        let number = self.records + read as u64 + 1;
        match error {
            ReadError::Input(error) => match error.get_ref().and_then(|cause| cause.downcast_ref()) {
                Some(foreign @ ForeignEncoding(name)) => CommandError::usage(foreign).hint(format!(
                    "save it as UTF-8, or convert it with `iconv -f {name} -t UTF-8`; --binary sends it is"
                )),
                None => CommandError::local(format!("cannot read record {number}: {}", plain(&error))),
            },
            ReadError::Malformed(why) => {
                let fault = CommandError::usage(format!("record {number} of the input is malformed: {why}"));
                if number > 1 { fault.hint("the records before it were sent") } else { fault }
            }
        }
    }
}

impl Produce {
    pub(crate) async fn run(mut self, session: &Session) -> Result<(), CommandError> {
        self.partition.take_if(|partition| *partition < 0);
        names::remarks::warn(self.doubts());
        let (cutter, input) = (self.cutter()?, self.open()?);
        let encoding = Box::pin(self.encoding.load(session, self.topic.as_deref(), self.is_typed())).await?;
        let size = file_size(&input);
        let is_new = self.is_new_topic(session).await?;
        if size.is_some() && cutter.has_partitions() && self.partition.is_none() && !self.ignore_partitions {
            self.check_partitions(session, &input, cutter.clone()).await?;
        }
        let progress = ProgressUnit::Bytes { total: size };
        let bar = if self.is_typed() { ProgressBar::hidden() } else { session.output.progress(progress) };
        let source = ProduceInput::new(bar.wrap_read(input), cutter, self.binary);
        let tally = Rc::new(RefCell::new(DeliveryStats::default()));
        let delivered = {
            let (tally, bar, output, loud) = (tally.clone(), bar.clone(), session.output, self.report);
            move |delivered: Delivered| {
                tally.borrow_mut().add(&delivered);
                if loud {
                    bar.suspend(|| say(output, &delivered));
                }
            }
        };
        let config = ProducerConfig {
            acks: self.acks,
            codec: self.compression,
            create_topics: !self.no_create,
            ..ProducerConfig::default()
        };
        let producer = Producer::new(session.client.clone(), config, delivered).await?;
        // The hint is printed only now, because the producer has reached a broker.
        if self.is_typed() {
            let unit = if self.whole { "the record" } else { "one record per line" };
            tell(&format!("type {unit}; Ctrl-D ends the input"));
        }
        let mut times = InputTimestamps::new(self.timestamp_unit);
        let pause = self.is_typed().then(activity::pause);
        let sent = self.pump(source, &encoding, &mut times, producer).await;
        bar.finish_and_clear();
        drop(pause);
        let has_records = tally.borrow().records > 0;
        if let Some(topic) = self.topic.as_ref().filter(|_| is_new && has_records) {
            let near = names::instead_of(&session.client, Missing::Topic(topic.clone())).await;
            tell(&format!("note: topic `{topic}` did not exist, and was created{near}"));
        }
        if sent.is_ok() {
            Box::pin(times.warn_of_retention(&session.client)).await;
        }
        let tally = tally.borrow();
        let line = tally.line(self.acks);
        match session.output.is_json() {
            true => session.output.show(&json!({ "records": tally.records, "batches": tally.batches }), &[])?,
            false => tell(&line),
        }
        sent
    }

    /// Returns remarks on flags that are valid, but probably stand for others.
    fn doubts(&self) -> Vec<String> {
        let is_delimiter = |key: &&String| [":", ",", ";", "|", "=", " ", "\t", "\\t"].contains(&&key[..]);
        let key = self.key.as_ref().filter(is_delimiter);
        let key =
            key.map(|key| format!("-k gives all records the key `{key}`; -K splits each line into key and value"));
        let headers = self.headers.iter().filter_map(|(name, value)| {
            let value = String::from_utf8_lossy(value.as_deref().unwrap_or_default());
            let is_list = value.split(',').skip(1).any(|rest| rest.contains('='));
            (is_list || name.contains(':'))
                .then(|| format!("-H sets one header, with the name `{name}`; write -H NAME=VALUE for each"))
        });
        key.into_iter().chain(headers).collect()
    }

    /// Returns whether the first record will create the topic of the command line.
    async fn is_new_topic(&self, session: &Session) -> Result<bool, CommandError> {
        let Some(topic) = self.topic.as_ref().filter(|_| !self.no_create) else { return Ok(false) };
        let metadata = session.client.metadata(Some(std::slice::from_ref(topic)), false).await?;
        Ok(metadata.topics.iter().any(|topic| topic.error == ErrorCode::UnknownTopicOrPartition))
    }

    /// Returns whether the records are typed on a terminal.
    fn is_typed(&self) -> bool {
        self.file.is_none() && io::stdin().is_terminal()
    }

    fn cutter(&self) -> Result<Cutter, CommandError> {
        if self.topic.is_none() && self.input != "json" && !self.input.contains("%t") {
            return Err(missing_topic());
        }
        Ok(match (&self.key_delimiter, &self.input[..]) {
            _ if self.whole => Cutter::Whole,
            (Some(delimiter), _) if delimiter.is_empty() => {
                return Err(CommandError::usage("the key delimiter is empty"));
            }
            (Some(delimiter), _) => Cutter::Lines(unescape(delimiter).unwrap_or_else(|why| {
                tell(&format!("warning: the key delimiter is used as it is typed, because {why}"));
                delimiter.clone().into_bytes()
            })),
            (None, "json") => Cutter::Json,
            (None, format) => {
                let bad = |why| {
                    let fault = CommandError::usage(format!("the input format is wrong: {why}"));
                    if format.contains('%') { fault } else { fault.hint("-f is the format, and --file names a file") }
                };
                Cutter::Template(InputTemplate::parse(format).map_err(bad)?)
            }
        })
    }

    fn open(&self) -> Result<File, CommandError> {
        #[allow(clippy::disallowed_methods, reason = "a file of the user's, not of the broker's")]
        let (opened, name) = match &self.file {
            Some(path) => (File::open(path), path.display().to_string()),
            None => (io::stdin().as_fd().try_clone_to_owned().map(File::from), "standard input".to_owned()),
        };
        opened.map_err(|error| CommandError::local(format!("cannot open {name}: {}", plain(&error))))
    }

    /// Fails if a regular file names a partition that its topic does not have, so that a copy does
    /// not end halfway. Afterwards the file is at its former position.
    async fn check_partitions(&self, session: &Session, mut input: &File, cutter: Cutter) -> Result<(), CommandError> {
        let unreadable = |error: io::Error| CommandError::local(format!("cannot read the input: {}", plain(&error)));
        let start = input.stream_position().map_err(unreadable)?;
        let source = ProduceInput::new(input.try_clone().map_err(unreadable)?, cutter, self.binary);
        let topic = self.topic.clone();
        let highest = rt::run_blocking(move || source.highest_partitions(topic.as_deref())).await;
        input.seek(io::SeekFrom::Start(start)).map_err(unreadable)?;
        for (topic, partition) in highest {
            let count = session.client.topic(&topic, !self.no_create).await?.partitions.len() as i32;
            if partition >= count {
                let fault = CommandError::from(no_partition(&topic, partition, count));
                let add = format!("ailurus topic add-partitions {topic} --partitions {}", i64::from(partition) + 1);
                return Err(fault.hint(format!("nothing was written; run `{add}`, or add --ignore-partitions")));
            }
        }
        Ok(())
    }

    /// Reads the input in a blocking thread and sends the records. Records read before the end of
    /// the input or a fault are always sent.
    async fn pump(
        &self,
        source: ProduceInput,
        encoding: &RecordEncoding,
        times: &mut InputTimestamps,
        mut producer: Producer,
    ) -> Result<(), CommandError> {
        let taken = self.take_all(source, encoding, times, &mut producer).await;
        let flushed = producer.flush().await;
        // The first fault is the cause. Faults of the last batches follow from it or happen after
        // it.
        taken.and(flushed.map_err(CommandError::from))
    }

    /// Passes the records to the producer until the end of the input or a fault.
    async fn take_all(
        &self,
        mut source: ProduceInput,
        encoding: &RecordEncoding,
        times: &mut InputTimestamps,
        producer: &mut Producer,
    ) -> Result<(), CommandError> {
        let (mut has_warned, mut without_key) = (false, 0);
        loop {
            let first = source.records as usize + 1;
            let (back, haul) = rt::run_blocking(move || {
                let haul = source.haul();
                (source, haul)
            })
            .await;
            source = back;
            if source.reader.get_ref().has_kept_return() && !std::mem::replace(&mut has_warned, true) {
                tell(&"warning: the input contains binary data, so its carriage returns are kept, as with --binary");
            }
            if first == 1 && !self.whole && self.input != "json" && haul.drafts.first().is_some_and(is_printed_record) {
                tell(&"warning: each line becomes one value; to copy the records of `consume -f json`, add -f json");
            }
            without_key += haul.drafts.iter().filter(|draft| draft.key.is_none()).count() as i64;
            let records = haul.drafts.into_iter().map(|draft| self.record(draft, times)).collect();
            for record in encoding.apply(records, first).await {
                let (topic, record) = record?;
                producer.send(&topic, record).await.map_err(|error| self.refusal(error))?;
                rt::yield_if_needed().await;
            }
            if haul.end? {
                if let Some(delimiter) = self.key_delimiter.as_ref().filter(|_| without_key > 0) {
                    let lines = counted(without_key, "line");
                    tell(&format!("warning: the key is null for {lines} without the delimiter `{delimiter}`"));
                }
                return Ok(());
            }
            producer.kick();
        }
    }

    /// Adds advice to the error for a partition that the input names and the topic does not have.
    fn refusal(&self, error: ClientError) -> CommandError {
        let is_partition = error.code() == Some(ErrorCode::UnknownTopicOrPartition) && error.missing_topic().is_none();
        match is_partition && self.partition.is_none() {
            true => CommandError::from(error).hint(
                "the records before it were sent; `ailurus topic add-partitions` adds partitions, and \
                 --ignore-partitions chooses them anew",
            ),
            false => error.into(),
        }
    }

    fn record(&self, draft: InputRecord, times: &mut InputTimestamps) -> AddressedRecord {
        // The topic and partition on the command line take precedence, so that records can be
        // copied from topic to topic.
        let topic = self.topic.clone().or(draft.topic).ok_or_else(missing_topic)?;
        let key = draft.key.or_else(|| self.key.clone().map(Bytes::from));
        let value = draft.value.filter(|value| !(self.empty_is_null && value.is_empty()));
        let headers = self.headers.iter().cloned().chain(draft.headers).collect();
        let partition = self.partition.or(draft.partition.filter(|_| !self.ignore_partitions));
        let timestamp = draft.timestamp.map(|number| times.millis(&topic, number, draft.has_exact_timestamp));
        Ok((topic, ProducerRecord { partition, timestamp, key, value, headers }))
    }
}

/// Returns whether a value is a whole record as `consume -f json` and rpk print it.
fn is_printed_record(draft: &InputRecord) -> bool {
    let json = serde_json::from_slice::<serde_json::Value>(draft.value.as_deref().unwrap_or_default());
    json.is_ok_and(|json| ["topic", "partition", "offset"].iter().all(|field| json.get(field).is_some()))
}

fn missing_topic() -> CommandError {
    CommandError::usage("missing topic: `ailurus produce TOPIC`")
}

/// Returns the size of a regular file, or `None` for a pipe or a terminal.
fn file_size(file: &File) -> Option<u64> {
    let stat = rustix::fs::fstat(file).ok()?;
    let is_file = rustix::fs::FileType::from_raw_mode(stat.st_mode).is_file();
    is_file.then(|| u64::try_from(stat.st_size).unwrap_or(0))
}

/// Statistics of the delivered records.
#[derive(Default)]
struct DeliveryStats {
    records: u64,
    batches: u64,
    topics: BTreeSet<String>,
    last: Option<(String, i32, Option<i64>)>,
}

impl DeliveryStats {
    fn add(&mut self, delivered: &Delivered) {
        self.records += delivered.records as u64;
        self.batches += 1;
        self.topics.insert(delivered.topic.clone());
        let offset = delivered.base.map(|base| base + delivered.records as i64 - 1);
        self.last = Some((delivered.topic.clone(), delivered.partition, offset));
    }

    fn line(&self, acks: Acks) -> String {
        let verb = if acks == Acks::None { "sent" } else { "produced" };
        let plural = if self.records == 1 { "" } else { "s" };
        match &self.last {
            Some((topic, partition, Some(offset))) if self.records == 1 => {
                format!("{verb} 1 record to {topic}, partition {partition}, offset {offset}")
            }
            Some(_) if self.topics.len() > 1 => {
                format!("{verb} {} records to {} topics", self.records, self.topics.len())
            }
            Some((topic, _, _)) => format!("{verb} {} record{plural} to {topic}", self.records),
            None => format!("{verb} no records"),
        }
    }
}

fn say(output: Output, delivered: &Delivered) {
    let Delivered { topic, partition, records, base } = delivered;
    let value = json!({ "topic": topic, "partition": partition, "base_offset": base, "records": records });
    let offset = base.map_or("not acknowledged".to_owned(), |base| format!("from offset {base}"));
    let line =
        Section::line(format!("{topic}, partition {partition}: {}, {offset}", counted(*records as i64, "record")));
    // A report that cannot be written must not stop the delivery of records.
    let _ = if output.is_json() { print(format!("{value}\n").as_bytes()) } else { output.show(&value, &[line]) };
}

#[cfg(test)]
mod tests {
    use super::*;

    fn source(cutter: Cutter, input: &'static [u8]) -> ProduceInput {
        ProduceInput::new(input, cutter, false)
    }

    fn values(haul: &Haul) -> Vec<String> {
        haul.drafts.iter().map(|d| String::from_utf8_lossy(d.value.as_ref().unwrap()).into_owned()).collect()
    }

    #[test]
    fn lines_with_and_without_key() {
        let haul = source(Cutter::Lines(b"::".to_vec()), b"k::v::w\nno key\n::empty key\n").haul();
        assert_eq!(values(&haul), ["v::w", "no key", "empty key"]);
        let keys: Vec<_> = haul.drafts.iter().map(|draft| draft.key.clone()).collect();
        assert_eq!(keys, [Some("k".into()), None, Some("".into())]);
    }

    #[test]
    fn records_before_an_invalid_line_are_kept() {
        let haul = source(Cutter::Json, b"{\"value\":\"a\"}\n\nnonsense\n").haul();
        assert_eq!(values(&haul), ["a"]);
        let fault = haul.end.unwrap_err();
        assert!(fault.to_string().contains("record 2 of the input"), "{fault}");
    }

    #[test]
    fn the_whole_input_is_one_record() {
        let haul = source(Cutter::Whole, b"a\nb\n").haul();
        assert_eq!(values(&haul), ["a\nb\n"]);
        assert_eq!(haul.end, Ok(true));
    }

    #[test]
    fn the_last_line_needs_no_newline() {
        let mut source = source(Cutter::Template(InputTemplate::parse("%s\\n").unwrap()), b"a\nb");
        let mut all = Vec::new();
        loop {
            let haul = source.haul();
            all.extend(values(&haul));
            if haul.end.unwrap() {
                break;
            }
        }
        assert_eq!(all, ["a", "b"]);
    }

    #[test]
    fn summaries_use_singular_and_plural() {
        let mut tally = DeliveryStats::default();
        assert_eq!(tally.line(Acks::All), "produced no records");
        tally.add(&Delivered { topic: "t".into(), partition: 2, records: 1, base: Some(41) });
        assert_eq!(tally.line(Acks::All), "produced 1 record to t, partition 2, offset 41");
        tally.add(&Delivered { topic: "t".into(), partition: 2, records: 9, base: None });
        assert_eq!(tally.line(Acks::None), "sent 10 records to t");
        tally.add(&Delivered { topic: "u".into(), partition: 0, records: 1, base: None });
        assert_eq!(tally.line(Acks::All), "produced 11 records to 2 topics");
    }
}
