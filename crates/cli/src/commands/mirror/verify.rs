//! `ailurus mirror verify`: lets the leaders compare their partitions with the source.

use ailurus_client::ClientError;
use ailurus_client::admin::mirrors::PartitionComparison;
use ailurus_rt as rt;
use ailurus_wire::ErrorCode;
use ailurus_wire::alter_mirror::{AlterMirrorRequest, AlterationNote};
use ailurus_wire::describe_mirrors::MirroredTopic;
use clap::Args;
use serde_json::{Value, json};

use super::report;
use crate::args::names::matches;
use crate::args::units::{counted, show_bytes};
use crate::output::error::CommandError;
use crate::output::report::{ProgressUnit, Section};
use crate::session::Session;

/// The number of partitions that are compared at the same time.
const PARALLEL: usize = 8;

/// All records that the source has at the start are compared, so the command waits for a copy that
/// is behind. It ends with 1 if anything differs or is missing.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus mirror verify old\n  ailurus mirror verify old --topics 'orders-*'")]
pub(crate) struct VerifyMirrorArgs {
    /// The name of the mirror.
    name: String,
    /// Only these topics or patterns, separated by commas.
    #[arg(long, value_name = "TOPIC", value_delimiter = ',', visible_alias = "topic")]
    topics: Vec<String>,
}

impl VerifyMirrorArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let mirror = report::describe(session, Some(&self.name), false).await?.remove(0);
        if let Some(unknown) = self.topics.iter().find(|it| !mirror.topics.iter().any(|topic| matches(it, &topic.name)))
        {
            return Err(CommandError::refused(format!("mirror `{}` has no topic `{unknown}`", self.name)));
        }
        let is_named =
            |topic: &&MirroredTopic| self.topics.is_empty() || self.topics.iter().any(|it| matches(it, &topic.name));
        let topics: Vec<_> = mirror.topics.iter().filter(is_named).collect();
        let sums = session.wait_for(compare(session, &topics)).await;
        let sums = sums.ok_or_else(|| session.gave_up("the comparison is incomplete, and nothing was changed"))??;
        let of_mirror = mirror.notes.iter().filter(|note| note.is_problem && self.topics.is_empty());
        let mut problems: Vec<String> = sums.iter().flat_map(|sum| sum.differences.clone()).collect();
        problems.extend(of_mirror.map(|note| note.text.to_string()));
        let is_promoted = &*mirror.state == "promoted" || topics.iter().any(|topic| topic.is_promoted);
        let leftovers = if is_promoted { self.leftovers(session).await? } else { Vec::new() };
        problems.extend(leftovers.iter().filter(|note| note.is_problem).map(|note| note.text.to_string()));
        let notes: Vec<_> = leftovers.iter().filter(|note| !note.is_problem).map(|note| &*note.text).collect();
        let headings = vec!["TOPIC", "#PARTITIONS", "#BATCHES", "#SIZE", "SOURCE", "MIRROR", "RESULT"];
        let rows: Vec<_> = topics.iter().zip(&sums).map(|(topic, sum)| row(topic, sum)).collect();
        let mut sections = Vec::from_iter((!rows.is_empty()).then_some(Section::Table { headings, rows }));
        sections.extend(problems.iter().map(|problem| Section::line(format!("problem: {problem}"))));
        sections.extend(notes.iter().map(|note| Section::line(format!("note: {note}"))));
        sections.push(Section::line(match problems.len() {
            0 => format!("both sides are equal in {}", counted(topics.len() as i64, "topic")),
            count => format!("the sides differ: {}", counted(count as i64, "problem")),
        }));
        let values: Vec<_> = topics.iter().zip(&sums).map(|(topic, sum)| value(topic, sum)).collect();
        let value = json!({
            "mirror": self.name, "equal": problems.is_empty(), "topics": values, "problems": problems, "notes": notes,
        });
        session.output.show(&value, &sections)?;
        if problems.is_empty() { Ok(()) } else { Err(CommandError::reported()) }
    }

    /// Returns the notes about what the source has beside the promoted partitions.
    async fn leftovers(&self, session: &Session) -> Result<Vec<AlterationNote>, CommandError> {
        let request = AlterMirrorRequest {
            topics: report::words(&self.topics),
            validate_only: true,
            ..report::request("leftovers", &self.name)
        };
        match session.client.alter_mirror(&request).await {
            // Release `03f02289` does not know the action, and the source may deny a right.
            Err(ClientError::Refused { code: ErrorCode::InvalidRequest, message, .. }) => {
                let text = format!("further topics and partitions of the source were not searched: {message}");
                Ok(vec![AlterationNote { is_problem: false, text: text.into() }])
            }
            response => response.map(|it| it.notes).map_err(|error| report::explained(error, &self.name)),
        }
    }
}

/// Returns the sums of the comparisons of each topic.
async fn compare(session: &Session, topics: &[&MirroredTopic]) -> Result<Vec<PartitionComparison>, CommandError> {
    let of_topic =
        |(place, topic): (usize, &&MirroredTopic)| (0..topic.figures.partitions).map(move |index| (place, index));
    let partitions: Vec<_> = topics.iter().enumerate().flat_map(of_topic).collect();
    let bar = session.output.progress(ProgressUnit::Steps { total: Some(partitions.len() as u64), unit: "partitions" });
    let (mut sums, mut running) =
        (vec![PartitionComparison::default(); topics.len()], std::collections::VecDeque::new());
    let mut waiting = partitions.into_iter();
    loop {
        running.extend(waiting.by_ref().take(PARALLEL - running.len()).map(|(place, index)| {
            let (client, name) = (session.client.clone(), topics[place].name.clone());
            (place, index, rt::spawn(rt::TaskClass::Kafka, async move { client.verify_mirror(&name, index).await }))
        }));
        let Some((place, index, task)) = running.pop_front() else { break };
        let found = match task.await {
            Err(ClientError::Refused {
                code: ErrorCode::InvalidRequest | ErrorCode::InvalidRecord, message, ..
            }) => PartitionComparison { differences: vec![message], ..Default::default() },
            found => found.inspect_err(|_| bar.finish_and_clear()).map_err(|error| report::explained(error, ""))?,
        };
        let sum = &mut sums[place];
        sum.is_compacted |= found.is_compacted;
        (sum.batches, sum.bytes) = (sum.batches + found.batches, sum.bytes + found.bytes);
        // The rotation makes the sum depend on the partition that has a batch.
        let add = |sum: u64, part: u64| sum.wrapping_add(part.rotate_left(index as u32));
        sum.checksums = (add(sum.checksums.0, found.checksums.0), add(sum.checksums.1, found.checksums.1));
        sum.differences.extend(found.differences.iter().map(|text| format!("{}:{index}: {text}", topics[place].name)));
        bar.inc(1);
    }
    bar.finish_and_clear();
    Ok(sums)
}

/// Returns the checksums of both sides. Those of a compacted topic say nothing if they differ.
fn checksums(sum: &PartitionComparison) -> [Option<String>; 2] {
    let is_shown = !sum.is_compacted || sum.checksums.0 == sum.checksums.1;
    [sum.checksums.0, sum.checksums.1].map(|checksum| is_shown.then(|| format!("{checksum:016x}")))
}

fn row(topic: &MirroredTopic, sum: &PartitionComparison) -> Vec<String> {
    let [source, mirror] = checksums(sum);
    let result = match (sum.differences.is_empty(), &source) {
        (true, Some(_)) => "equal",
        (true, None) => "equal by key",
        (false, _) => "differs",
    };
    let [source, mirror] = [source, mirror].map(|checksum| checksum.unwrap_or("-".to_owned()));
    let (partitions, size) = (topic.figures.partitions.to_string(), show_bytes(sum.bytes.unsigned_abs()));
    vec![topic.name.to_string(), partitions, sum.batches.to_string(), size, source, mirror, result.to_owned()]
}

fn value(topic: &MirroredTopic, sum: &PartitionComparison) -> Value {
    let [source, mirror] = checksums(sum);
    json!({
        "topic": &*topic.name, "partitions": topic.figures.partitions, "batches": sum.batches, "bytes": sum.bytes,
        "compacted": sum.is_compacted, "source_checksum": source, "mirror_checksum": mirror,
        "equal": sum.differences.is_empty(),
    })
}
