//! `ailurus consume`: writes records of topics to standard output, alone or as a member of a group.

mod decoding;

use std::collections::BTreeMap;
use std::future::poll_fn;
use std::io::{self, BufWriter, IsTerminal, Write};
use std::pin::pin;
use std::sync::Arc;
use std::task::Poll;
use std::time::Duration;

use ailurus_base::text::escaped_json;
use ailurus_client::error::plain;
use ailurus_client::{
    ClientError, ConnectionChange, Fetched, Fetcher, FetcherConfig, Isolation, Member, MemberConfig, Sign,
    TopicPartition, When,
};
use ailurus_filter::Filter;
use ailurus_record::Record;
use ailurus_registry_client::DecodedRecord;
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use clap::{Args, ValueEnum};
use indicatif::ProgressBar;

use self::decoding::{DecodingFlags, RecordDecoding};
use crate::args::names;
use crate::args::position::{Position, Range};
use crate::args::resolve::{Bounds, Offsets, bounds, partitions_of, resolve, tell_replaced};
use crate::args::units::{as_unix_time, counted, show_time_beside};
use crate::output::activity;
use crate::output::error::CommandError;
use crate::output::message::{ConsumedRecord, add_schemas, to_json};
use crate::output::report::{Output, ProgressUnit, tell};
use crate::output::template::Template;
use crate::session::Session;

/// Interval at which a member of a group commits the offsets of printed records.
const COMMIT_INTERVAL: Duration = Duration::from_secs(5);

/// Read records from topics, alone or as a member of a consumer group.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus consume orders                    all records, then new ones\n  \
    ailurus consume 'orders-*' -o latest      new records of several topics\n  \
    ailurus consume orders -o -10 -e          the last ten of each partition\n  \
    ailurus consume orders -p 0 -o 100:200    a range of offsets\n  \
    ailurus consume orders -o @-1h:@-30m      a range of time\n  \
    ailurus consume orders -g billing         as a member of a group\n  \
    ailurus consume orders --filter 'value.user.id = 7'\n  \
    ailurus consume orders --decode           Avro or Protobuf as JSON\n  \
    ailurus consume counts --key-as long --value-as msgpack\n  \
    ailurus consume orders -f json            one JSON object per line\n  \
    ailurus consume orders -f '%T{iso} %k=%s\\n'\n\n\
    Conditions for --filter, combined with and, or, not and parentheses:\n  \
    word, \"any text\"             anywhere in the key, the value or a header\n  \
    value.items[0].sku = \"a-1\"   also != < <= > >=, with numbers, true, null\n  \
    key starts with \"eu-\"        also ends with, contains, matches \"REGEX\"\n  \
    header trace-id exists       also is null, is not null\n  \
    timestamp >= \"2026-01-31\"    also partition, offset\n\n\
    Formats for -f:\n  \
    %t topic    %p partition    %o offset    %h headers\n  \
    %k key      %s value        %K and %S their lengths\n  \
    %k{hex}     %s{hex}         %k{base64}   %s{base64}\n  \
    %T timestamp in milliseconds, %T{iso} as 2026-01-31T12:00:00.000Z\n  \
    \\n line break, \\t tab, \\xHH any byte, %% per cent sign")]
pub(crate) struct Consume {
    /// Topics to read. In a quoted pattern `*` matches any characters and `?` matches one.
    #[arg(required = true, value_name = "TOPIC", value_delimiter = ',')]
    topics: Vec<String>,
    /// Only these partitions, separated by commas.
    #[arg(short, long = "partition", value_name = "N", value_delimiter = ',', conflicts_with = "group")]
    partitions: Vec<i32>,
    /// Where to start, and after a colon where to stop: earliest, latest, 42, -10 (the last ten),
    /// @TIME, 100:200, :latest.
    #[arg(short, long, value_name = "POSITION", default_value = "earliest", allow_hyphen_values = true)]
    offset: String,
    /// Join this consumer group, start at its committed offsets, and commit.
    #[arg(short, long, value_name = "GROUP")]
    group: Option<String>,
    /// Static member id (group.instance.id): if a member with this name stops and starts again, the
    /// group does not rebalance.
    #[arg(long, value_name = "NAME", requires = "group")]
    instance_id: Option<String>,
    /// Do not commit offsets.
    #[arg(long, requires = "group")]
    no_commit: bool,
    /// Print only the records that match these conditions, as shown below.
    #[arg(long, value_name = "EXPR")]
    filter: Option<String>,
    /// Stop after this number of printed records.
    #[arg(short = 'n', long, visible_alias = "num", value_name = "N")]
    count: Option<u64>,
    /// Stop at the current end of the topics instead of waiting for new records.
    #[arg(short, long)]
    exit_at_end: bool,
    /// Output format of a record: json, or a format as shown below [default: the value and a line
    /// break].
    #[arg(short = 'f', long = "print", value_name = "FORMAT")]
    print: Option<String>,
    /// Text for a key or value that is null.
    #[arg(long, value_name = "TEXT", default_value = "")]
    null: String,
    /// Which records of transactions to read.
    #[arg(long, value_enum, default_value = "read_uncommitted")]
    isolation: IsolationArg,
    #[command(flatten)]
    decoding: DecodingFlags,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum IsolationArg {
    /// All records.
    #[value(name = "read_uncommitted", alias = "uncommitted")]
    ReadUncommitted,
    /// Only records of committed transactions, and those without a transaction.
    #[value(name = "read_committed", alias = "committed")]
    ReadCommitted,
}

impl IsolationArg {
    fn level(self) -> Isolation {
        match self {
            IsolationArg::ReadUncommitted => Isolation::ReadUncommitted,
            IsolationArg::ReadCommitted => Isolation::ReadCommitted,
        }
    }
}

impl Consume {
    pub(crate) async fn run(mut self, session: &Session) -> Result<(), CommandError> {
        let now = rt::unix_ms();
        let range = Range::parse(&self.offset, now).map_err(CommandError::usage)?;
        let filter = self.filter.as_deref().map(parse_filter).transpose()?;
        let decoding = self.decoding.open(session, filter.is_some())?;
        self.topics = names::expand(&session.client, &self.topics, false).await?;
        let range = self.as_meant(session, range, now).await?;
        self.tell_times(range, now);
        let printer = Printer::new(&self, session)?;
        let config = FetcherConfig {
            isolation: self.isolation.level(),
            reset: Some(When::Earliest),
            ..FetcherConfig::default()
        };
        let fetcher = Fetcher::new(session.client.clone(), config);
        let (printed, done) = (Offsets::new(), Offsets::new());
        let (notices, left) = (Notices::new(session), self.count);
        let mut reading =
            ConsumeState { session, fetcher, decoding, filter, printer, notices, left, printed, done, stops: None };
        if reading.left == Some(0) {
            tell(&"note: --count 0 reads no record; without --count, there is no limit");
            return Ok(());
        }
        let outcome = match &self.group {
            None => self.alone(&mut reading, range).await,
            Some(group) => self.in_group(&mut reading, range, group).await,
        };
        outcome
            .and(reading.printer.finish(self.filter.is_some()))
            .and(reading.decoding.as_ref().map_or(Ok(()), RecordDecoding::finish))
    }

    /// Reads plain numbers as times if they are Unix times, and no offsets of the partitions.
    async fn as_meant(&self, session: &Session, range: Range, now: i64) -> Result<Range, CommandError> {
        let is_time = |position| matches!(position, Position::Offset(number) if as_unix_time(number, now).is_some());
        // A large end is rather meant as no limit, unless the start is a time.
        if !is_time(range.from) {
            return Ok(range);
        }
        let bounds = bounds(&session.client, &self.chosen_partitions(session).await?, self.isolation.level()).await?;
        Ok(Range {
            from: bounds.as_meant(range.from, now),
            until: range.until.map(|until| bounds.as_meant(until, now)),
        })
    }

    async fn chosen_partitions(&self, session: &Session) -> Result<Vec<TopicPartition>, CommandError> {
        let mut partitions = Vec::new();
        for topic in &self.topics {
            let chosen = Some(&self.partitions[..]).filter(|chosen| !chosen.is_empty());
            partitions.extend(partitions_of(&session.client, topic, chosen, false).await?);
        }
        Ok(partitions)
    }

    /// Shows how times were interpreted, also in a script: a wrong zone may select no records.
    fn tell_times(&self, range: Range, now: i64) {
        if let Position::Time(time) = range.from {
            let scope = if self.group.is_some() { " where the group has no committed offset" } else { "" };
            tell(&format!("starting at the first record from {} on{scope}", show_time_beside(time, now)));
        }
        if let Some(Position::Time(time)) = range.until {
            tell(&format!("stopping before the first record from {} on", show_time_beside(time, now)));
        }
    }

    async fn alone(&self, reading: &mut ConsumeState<'_>, range: Range) -> Result<(), CommandError> {
        if range.from == Position::Committed || range.until == Some(Position::Committed) {
            return Err(CommandError::usage("only a consumer group has committed offsets")
                .hint("specify the group with --group"));
        }
        let client = &reading.session.client;
        let partitions = self.chosen_partitions(reading.session).await?;
        let isolation = self.isolation.level();
        let bounds = bounds(client, &partitions, isolation).await?;
        let from = resolve(client, &bounds, range.from, &Offsets::new(), isolation).await?;
        tell_replaced(range.from, &bounds, &from);
        let until = match range.until {
            Some(until) => Some(resolve(client, &bounds, until, &Offsets::new(), isolation).await?),
            None if self.exit_at_end => Some(bounds.end.clone()),
            None => None,
        };
        if let Some(until) = &until {
            let total = from.iter().map(|(place, from)| (until[place] - from).max(0) as u64).sum();
            reading.printer.expect(total);
        }
        reading.begin(from, until);
        let _pause = reading.printer.pause_activity();
        let mut stop = pin!(rt::interrupt_signal());
        while !reading.is_done() {
            match race(reading.step(), stop.as_mut()).await {
                Some(outcome) => outcome?,
                None => return Ok(()),
            }
        }
        Ok(())
    }

    async fn in_group(&self, reading: &mut ConsumeState<'_>, range: Range, group: &str) -> Result<(), CommandError> {
        if range.until.is_some() {
            return Err(CommandError::usage("a member of a group cannot stop at a position")
                .hint("use --exit-at-end or --count"));
        }
        let config = MemberConfig {
            group: group.to_owned(),
            topics: self.topics.clone(),
            instance_id: self.instance_id.clone(),
            ..MemberConfig::default()
        };
        let mut stop = pin!(rt::interrupt_signal());
        reading.notices.say("joining the group");
        let _pause = reading.printer.pause_activity();
        let starting = Member::start(reading.session.client.clone(), config);
        let Some(member) = race(starting, stop.as_mut()).await else { return Ok(()) };
        let mut member = member?;
        let outcome = self.follow(reading, range.from, &mut member, stop.as_mut()).await;
        // Commit the printed records and leave the group even after an error, so that the other
        // members need not wait for the session timeout.
        let committed = self.commit(reading, &member).await;
        let left = member.leave().await.map_err(CommandError::from);
        outcome.and(committed).and(left)
    }

    /// Reads the partitions that the group assigns, until the command is done.
    async fn follow(
        &self,
        reading: &mut ConsumeState<'_>,
        otherwise: Position,
        member: &mut Member,
        mut stop: std::pin::Pin<&mut impl Future<Output = rt::Signal>>,
    ) -> Result<(), CommandError> {
        self.take_over(reading, otherwise, member).await?;
        let (mut beat, mut commit) = (rt::now(), rt::now());
        while !reading.is_done() {
            let pause = member.heartbeat_interval();
            let step = async {
                if reading.fetcher.positions().is_empty() {
                    // The group has more members than partitions: wait for the next rebalance.
                    reading.notices.waiting("other members of the group read all partitions; waiting for partitions");
                    rt::sleep(pause).await;
                    return Ok(());
                }
                reading.step().await
            };
            match race(step, stop.as_mut()).await {
                Some(outcome) => outcome?,
                None => return Ok(()),
            }
            let is_commit_due = rt::now() - commit >= COMMIT_INTERVAL;
            if rt::now() - beat < pause && !is_commit_due {
                continue;
            }
            // Send the heartbeat first. After a long pause, its answer shows whether this process
            // is still a member.
            beat = rt::now();
            let mut sign = member.heartbeat().await?;
            if sign == Sign::Rebalance || (sign == Sign::Steady && is_commit_due) {
                commit = rt::now();
                sign = self.commit_between(reading, member, sign).await?;
            }
            if sign != Sign::Steady {
                member.join().await?;
                self.take_over(reading, otherwise, member).await?;
            }
        }
        Ok(())
    }

    /// Starts reading the assigned partitions at the committed offsets, or at `otherwise` where
    /// there are none.
    async fn take_over(
        &self,
        reading: &mut ConsumeState<'_>,
        otherwise: Position,
        member: &Member,
    ) -> Result<(), CommandError> {
        let assigned = member.assignment().iter();
        let partitions: Vec<TopicPartition> =
            assigned.flat_map(|(topic, numbers)| numbers.iter().map(|number| (topic.clone(), *number))).collect();
        let isolation = self.isolation.level();
        let client = &reading.session.client;
        let bounds = bounds(client, &partitions, isolation).await?;
        let committed: Offsets = member.committed().await?.into_iter().map(|(place, c)| (place, c.offset)).collect();
        let mut from = resolve(client, &bounds, otherwise, &committed, isolation).await?;
        if !std::mem::replace(&mut reading.notices.has_told_start, true) {
            tell_start(otherwise, &bounds, &from, &committed);
        }
        for (place, offset) in &mut from {
            if let Some(committed) = committed.get(place) {
                *offset = *committed;
            }
        }
        let until = self.exit_at_end.then(|| bounds.end.clone());
        reading.begin(from, until);
        Ok(())
    }

    async fn commit(&self, reading: &mut ConsumeState<'_>, member: &Member) -> Result<(), CommandError> {
        Ok(self.try_commit(reading, member).await??)
    }

    /// Commits offsets while the command continues to read. If the group is rebalancing or has
    /// removed this member, that is not an error but a reason to join again.
    async fn commit_between(
        &self,
        reading: &mut ConsumeState<'_>,
        member: &Member,
        sign: Sign,
    ) -> Result<Sign, CommandError> {
        let Err(error) = self.try_commit(reading, member).await? else { return Ok(sign) };
        match error.code() {
            Some(ErrorCode::UnknownMemberId | ErrorCode::IllegalGeneration) => Ok(Sign::Lost),
            Some(ErrorCode::RebalanceInProgress) => Ok(Sign::Rebalance),
            _ => Err(error.into()),
        }
    }

    /// Commits the offsets after the printed records. The outer error is local, the inner one is
    /// the group's answer.
    async fn try_commit(
        &self,
        reading: &mut ConsumeState<'_>,
        member: &Member,
    ) -> Result<Result<(), ClientError>, CommandError> {
        reading.flush()?;
        let offsets: BTreeMap<TopicPartition, i64> = std::mem::take(&mut reading.done);
        if self.no_commit || offsets.is_empty() {
            return Ok(Ok(()));
        }
        Ok(member.commit(&offsets).await)
    }
}

/// Says where a member of a group does not start at `--offset`, which is `from` in its partitions.
fn tell_start(position: Position, bounds: &Bounds, from: &Offsets, committed: &Offsets) {
    let (kept, new): (Offsets, Offsets) =
        from.clone().into_iter().partition(|(place, _)| committed.contains_key(place));
    tell_replaced(position, bounds, &new);
    if !kept.is_empty() && !matches!(position, Position::Earliest | Position::Committed) {
        let partitions = counted(kept.len() as i64, "partition");
        tell(&format!(
            "warning: --offset is ignored in {partitions} with a committed offset; `ailurus group reset` moves that"
        ));
    }
}

fn parse_filter(text: &str) -> Result<Filter, CommandError> {
    Filter::parse(text).map_err(|error| {
        CommandError::usage(format!("the filter is wrong {error}")).hint(
            "keep the shell from removing quotes, as in --filter '\"text\"'; `ailurus consume --help` has examples",
        )
    })
}

/// The state of reading.
struct ConsumeState<'a> {
    session: &'a Session,
    fetcher: Fetcher,
    decoding: Option<RecordDecoding>,
    filter: Option<Filter>,
    printer: Printer,
    notices: Notices,
    /// The number of records that may still be printed.
    left: Option<u64>,
    /// The offset after the last printed or skipped record of each partition, where the output may
    /// not have been flushed yet.
    printed: Offsets,
    /// The offset after the last flushed record of each partition since the last commit.
    done: Offsets,
    /// The offsets at which to stop. Partitions that have reached theirs are removed.
    stops: Option<Offsets>,
}

impl ConsumeState<'_> {
    fn begin(&mut self, from: Offsets, stops: Option<Offsets>) {
        self.fetcher.clear();
        self.printed.clear();
        self.done.clear();
        self.stops = stops;
        for ((topic, partition), offset) in from {
            self.fetcher.seek(&topic, partition, offset);
            self.reached(&(topic, partition), offset);
        }
    }

    fn is_done(&self) -> bool {
        self.left == Some(0) || self.printer.unread || self.stops.as_ref().is_some_and(Offsets::is_empty)
    }

    /// Waits for one response of a broker and prints its records.
    async fn step(&mut self) -> Result<(), CommandError> {
        let mut is_idle = true;
        for fetched in self.fetcher.poll().await? {
            is_idle &= fetched.records.is_empty();
            if self.decoding.is_some() {
                Box::pin(self.take_decoded(fetched)).await?;
            } else {
                let mut records = fetched.records.into_iter().map(|record| (record, None));
                self.take((fetched.topic, fetched.partition), &mut records, fetched.next)?;
            }
            rt::yield_if_needed().await;
        }
        if is_idle && !self.is_done() {
            self.notices.waiting("waiting for new records");
        }
        self.flush()
    }

    fn flush(&mut self) -> Result<(), CommandError> {
        self.printer.flush()?;
        match self.printer.unread {
            true => self.printed.clear(),
            false => self.done.append(&mut self.printed),
        }
        Ok(())
    }

    /// Decodes and prints records in parts. The command can be stopped between two of them.
    async fn take_decoded(&mut self, fetched: Fetched) -> Result<(), CommandError> {
        let (place, records) = ((fetched.topic, fetched.partition), Arc::<[Record]>::from(fetched.records));
        let mut first = 0;
        while !self.is_done()
            && self.stops.as_ref().is_none_or(|stops| stops.contains_key(&place))
            && let Some(decoding) = &mut self.decoding
        {
            let decoded = decoding.decode(self.session, &place.0, &records, first).await?;
            let end = first + decoded.len();
            let mut part = records[first..end].iter().cloned().zip(decoded.into_iter().map(Some));
            self.take(place.clone(), &mut part, records.get(end).map_or(fetched.next, |record| record.offset.0))?;
            if end == records.len() {
                break;
            }
            first = end;
        }
        Ok(())
    }

    /// Prints the records of a partition that match. `next` is the offset after them.
    fn take(
        &mut self,
        place: TopicPartition,
        records: &mut dyn Iterator<Item = (Record, Option<DecodedRecord>)>,
        mut next: i64,
    ) -> Result<(), CommandError> {
        let stop = self.stops.as_ref().and_then(|stops| stops.get(&place).copied());
        if self.stops.is_some() && stop.is_none() {
            return Ok(());
        }
        let mut skipped = 0;
        for (record, decoded) in records {
            if self.left == Some(0) || self.printer.unread || stop.is_some_and(|stop| record.offset.0 >= stop) {
                next = record.offset.0;
                break;
            }
            if let Some((decoding, decoded)) = self.decoding.as_mut().zip(decoded.as_ref()) {
                decoding.note(&place, record.offset.0, decoded);
            }
            let is_match = |filter: &Filter| match &decoded {
                Some(it) => filter.matches_decoded(place.1, &it.standard(&record), it.readable()),
                None => filter.matches(place.1, &record),
            };
            if !self.filter.as_ref().is_none_or(is_match) {
                skipped += 1;
                continue;
            }
            let shown =
                self.decoding.as_ref().zip(decoded.as_ref()).map(|(how, it)| it.applied_to(&record, how.notation));
            let message = message(&place, shown.unwrap_or(record));
            self.printer.print(&message, decoded.as_ref())?;
            self.left = self.left.map(|left| left - 1);
        }
        self.printer.skip(skipped);
        self.reached(&place, next);
        self.printed.insert(place, next);
        Ok(())
    }

    fn reached(&mut self, place: &TopicPartition, offset: i64) {
        let Some(stops) = &mut self.stops else { return };
        if stops.get(place).is_some_and(|stop| offset >= *stop) {
            stops.remove(place);
            self.fetcher.drop_partition(&place.0, place.1);
        }
    }
}

fn message(place: &TopicPartition, record: Record) -> ConsumedRecord {
    let headers = record.headers.iter().map(|(name, value)| (String::from_utf8_lossy(&name).into_owned(), value));
    ConsumedRecord {
        topic: place.0.clone(),
        partition: place.1,
        offset: record.offset.0,
        timestamp: record.timestamp,
        headers: headers.collect(),
        key: record.key,
        value: record.value,
    }
}

/// Tells a user at the terminal what the command is doing while it prints nothing. Silent if
/// standard error is not a terminal, and with JSON output.
struct Notices {
    is_shown: bool,
    has_told_to_wait: bool,
    /// Whether the start of a member was explained, which scripts get to know too.
    has_told_start: bool,
}

impl Notices {
    fn new(session: &Session) -> Notices {
        let is_shown = session.output.is_watched();
        if is_shown {
            session.client.observe_connection(|change| match change {
                ConnectionChange::Lost(why) => tell(&format!("connection lost ({why}); trying again")),
                ConnectionChange::Restored => tell(&"connected again"),
                ConnectionChange::NoMajority(_) => {}
            });
        }
        Notices { is_shown, has_told_to_wait: false, has_told_start: false }
    }

    fn say(&self, notice: &str) {
        if self.is_shown {
            tell(&notice);
        }
    }

    /// Prints once what the command is waiting for, and how to end it.
    fn waiting(&mut self, notice: &str) {
        if !std::mem::replace(&mut self.has_told_to_wait, true) {
            self.say(&format!("{notice}; Ctrl-C ends"));
        }
    }
}

/// Writes records to standard output.
struct Printer {
    shape: RecordFormat,
    null: String,
    out: BufWriter<io::Stdout>,
    line: Vec<u8>,
    output: Output,
    /// The value of `--count`, if it limits the records that are read.
    count: Option<u64>,
    bar: ProgressBar,
    /// Whether the bar shares the terminal with the records.
    is_beside_bar: bool,
    /// The numbers of records that were printed, and that the filter has left out.
    printed: i64,
    skipped: i64,
    /// Set when standard output was closed by its reader, as with `| head`.
    unread: bool,
}

enum RecordFormat {
    Json,
    Template(Template),
    /// A format whose output goes to a terminal.
    Escaped(Template),
}

impl Printer {
    fn new(args: &Consume, session: &Session) -> Result<Printer, CommandError> {
        let shape = match args.print.as_deref() {
            Some("json") => RecordFormat::Json,
            None if session.output.is_json() => RecordFormat::Json,
            format => {
                let bad = |why| CommandError::usage(format!("the format is wrong: {why}"));
                let template = Template::parse(format.unwrap_or("%s\\n")).map_err(bad)?;
                if io::stdout().is_terminal() {
                    RecordFormat::Escaped(template)
                } else {
                    RecordFormat::Template(template)
                }
            }
        };
        // With a filter, the progress counts the records that were searched.
        let count = args.count.filter(|_| args.filter.is_none());
        // On a terminal, the records themselves show the progress, unless a filter hides them.
        let bar = match io::stdout().is_terminal() && args.filter.is_none() {
            true => ProgressBar::hidden(),
            false => session.output.progress(ProgressUnit::Steps { total: count, unit: "records" }),
        };
        let (null, out) = (args.null.clone(), BufWriter::new(io::stdout()));
        let output = session.output;
        let (line, is_beside_bar) = (Vec::new(), io::stdout().is_terminal() && !bar.is_hidden());
        Ok(Printer { shape, null, out, line, output, count, bar, is_beside_bar, printed: 0, skipped: 0, unread: false })
    }

    /// Keeps the line of a slow command away from records, unless the bar is in its place.
    fn pause_activity(&self) -> Option<activity::ActivityPause> {
        self.bar.is_hidden().then(activity::pause)
    }

    /// Shows the progress towards this number of records, or towards `--count` if that is less.
    fn expect(&mut self, records: u64) {
        let total = Some(records.min(self.count.unwrap_or(u64::MAX)));
        if !self.bar.is_hidden() {
            self.bar.finish_and_clear();
            self.bar = self.output.progress(ProgressUnit::Steps { total, unit: "records" });
        }
    }

    /// Counts records that the filter has left out.
    fn skip(&mut self, records: u64) {
        self.skipped += records as i64;
        self.bar.inc(records);
    }

    fn print(&mut self, message: &ConsumedRecord, decoded: Option<&DecodedRecord>) -> Result<(), CommandError> {
        self.line.clear();
        match &self.shape {
            RecordFormat::Template(template) => template.render(message, &self.null, &mut self.line),
            RecordFormat::Escaped(template) => template.render_escaped(message, &self.null, &mut self.line),
            RecordFormat::Json => {
                let mut json = to_json(message);
                decoded.into_iter().for_each(|decoded| add_schemas(&mut json, decoded));
                self.line.extend_from_slice(escaped_json(&json.to_string()).as_bytes());
                self.line.push(b'\n');
            }
        }
        self.bar.inc(1);
        self.printed += 1;
        let written = match self.is_beside_bar {
            true => self.bar.suspend(|| self.out.write_all(&self.line).and_then(|()| self.out.flush())),
            false => self.out.write_all(&self.line),
        };
        self.check(written)
    }

    fn flush(&mut self) -> Result<(), CommandError> {
        let flushed = self.out.flush();
        self.check(flushed)
    }

    fn check(&mut self, written: io::Result<()>) -> Result<(), CommandError> {
        match written {
            Err(error) if error.kind() == io::ErrorKind::BrokenPipe => self.unread = true,
            Err(error) => {
                return Err(CommandError::local(format!("cannot write to standard output: {}", plain(&error))));
            }
            Ok(()) => {}
        }
        Ok(())
    }

    fn finish(&mut self, has_filter: bool) -> Result<(), CommandError> {
        self.bar.finish_and_clear();
        self.flush()?;
        let read = counted(self.printed + self.skipped, "record");
        match has_filter {
            _ if self.unread => {}
            true => self.output.conclude(&format!("read {read}, of which {} matched", self.printed)),
            false => self.output.conclude(&format!("read {read}")),
        }
        Ok(())
    }
}

/// Returns the result of `work`, or `None` if `stop` completes first. If both are ready, `work`
/// wins.
async fn race<T>(work: impl Future<Output = T>, mut stop: std::pin::Pin<&mut impl Future>) -> Option<T> {
    let mut work = pin!(work);
    poll_fn(|cx| {
        if let Poll::Ready(done) = work.as_mut().poll(cx) {
            return Poll::Ready(Some(done));
        }
        stop.as_mut().poll(cx).map(|_| None)
    })
    .await
}
