//! `ailurus mirror status`: the lag of mirrors, their progress, and their faults.

use ailurus_wire::Str;
use ailurus_wire::describe_mirrors::{CopyFigures, DescribedMirror, MirroredPartition, MirroredTopic};
use clap::Args;
use serde_json::{Value, json};

use super::report::{self, cell, known};
use crate::args::units::{counted, show_age, show_bytes, show_time};
use crate::output::error::CommandError;
use crate::output::report::Section;
use crate::session::Session;

/// The lag counts offsets, which are records unless the topic is compacted or has transactions.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus mirror status\n  ailurus mirror status old --partitions")]
pub(crate) struct MirrorStatusArgs {
    /// Only this mirror.
    name: Option<String>,
    /// Show each partition.
    #[arg(long)]
    partitions: bool,
}

impl MirrorStatusArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let mirrors = report::describe(session, self.name.as_deref(), self.partitions).await?;
        let mut sections: Vec<_> = mirrors.iter().flat_map(|mirror| self.sections(mirror)).collect();
        if mirrors.is_empty() {
            sections.push(Section::line("no mirrors; `ailurus mirror create` makes one"));
        }
        let mut values = mirrors.iter().map(|mirror| self.value(mirror));
        let value = if self.name.is_some() { values.next().unwrap_or_default() } else { values.collect() };
        session.output.show(&value, &sections)
    }

    fn sections(&self, mirror: &DescribedMirror) -> Vec<Section> {
        let mut sections = vec![Section::Facts(facts(mirror))];
        let row = |topic: &MirroredTopic| {
            let figures = &topic.figures;
            let cells = [figures.lag_offsets.to_string(), show_age(figures.lag_ms), show_progress(figures)];
            let cells = cells.map(|text| if topic.is_promoted { "-".to_owned() } else { text });
            [&[topic.name.to_string(), figures.partitions.to_string()], &cells[..], &[state(mirror, topic)]].concat()
        };
        if !mirror.topics.is_empty() {
            let headings = vec!["TOPIC", "#PARTITIONS", "#LAG", "#BEHIND", "#COPIED", "STATE"];
            sections.push(Section::Table { headings, rows: mirror.topics.iter().map(row).collect() });
        }
        if self.partitions {
            sections.push(partitions_table(mirror));
        }
        sections.extend(report::note_lines(notes(mirror)));
        sections
    }

    fn value(&self, mirror: &DescribedMirror) -> Value {
        let partition = |it: &MirroredPartition| {
            json!({
                "partition": it.partition_index, "end": known(it.end_offset), "source_end": known(it.source_end_offset),
                "lag_ms": it.lag_ms, "fault": it.fault.as_deref(),
            })
        };
        let topic = |topic: &MirroredTopic| {
            let mut value = figures_value(&topic.figures);
            (value["topic"], value["promoted"]) = (json!(&*topic.name), json!(topic.is_promoted));
            value["fault"] = json!(topic.partitions.iter().find_map(|it| it.fault.as_deref()));
            if self.partitions {
                value["by_partition"] = topic.partitions.iter().map(partition).collect();
            }
            value
        };
        let (texts, (problems, notes)) = (|all| json!(texts(all)), report::note_values(notes(mirror)));
        let mut value = json!({
            "mirror": &*mirror.name, "state": &*mirror.state, "created_ms": mirror.created_ms,
            "source": texts(&mirror.addresses), "source_cluster_id": &*mirror.source_cluster_id,
            "included": texts(&mirror.included), "excluded": texts(&mirror.excluded),
            "limit_bytes_per_second": Some(mirror.bytes_per_second).filter(|limit| *limit > 0), "acls": mirror.acls,
            "problems": problems, "notes": notes, "topics": mirror.topics.iter().map(topic).collect::<Vec<_>>(),
        });
        value["total"] = figures_value(&mirror.total);
        value
    }
}

fn texts(all: &[Str]) -> Vec<&str> {
    all.iter().map(|text| &**text).collect()
}

fn notes(mirror: &DescribedMirror) -> impl Iterator<Item = (bool, &str)> + Clone {
    mirror.notes.iter().map(|note| (note.is_problem, &*note.text))
}

fn facts(mirror: &DescribedMirror) -> Vec<(&'static str, String)> {
    let (total, rate) = (&mirror.total, |bytes: i64| format!("{}/s", show_bytes(bytes.unsigned_abs())));
    let excluded = (!mirror.excluded.is_empty()).then(|| format!(" without {}", texts(&mirror.excluded).join(", ")));
    let mut facts = vec![
        ("mirror", format!("{} ({}, created {})", mirror.name, mirror.state, show_time(mirror.created_ms))),
        ("source", format!("{} (cluster {})", texts(&mirror.addresses).join(", "), mirror.source_cluster_id)),
        ("topics", texts(&mirror.included).join(", ") + &excluded.unwrap_or_default()),
    ];
    if total.partitions == 0 {
        return facts;
    }
    let limit = (mirror.bytes_per_second > 0).then(|| format!(", limited to {}", rate(mirror.bytes_per_second)));
    let end = match total.remaining_ms {
        0 if total.unchecked_partitions > 0 => "a comparison with the source is pending".to_owned(),
        0 => "nothing is missing".to_owned(),
        ..0 => "the end is unknown".to_owned(),
        remaining_ms => format!("about {} left", show_age(remaining_ms)),
    };
    facts.push(("lag", format!("{}, {}", counted(total.lag_offsets, "record"), show_age(total.lag_ms))));
    facts.push(("progress", format!("{}, {end}", show_progress(total))));
    facts.push(("rate", rate(total.bytes_per_second) + &limit.unwrap_or_default()));
    let counts = [
        ("stopped", total.stopped_partitions),
        ("unknown", total.unknown_partitions),
        ("unchecked", total.unchecked_partitions),
    ];
    let counts = counts.into_iter().filter(|(_, count)| *count > 0);
    facts.extend(
        counts.map(|(name, count)| (name, counted(count.into(), "partition") + "; see `ailurus cluster health`")),
    );
    let missed = || format!("{} that the source has deleted too early", counted(total.skipped_offsets, "record"));
    facts.extend((total.skipped_offsets > 0).then(|| ("missed", missed())));
    facts
}

fn state(mirror: &DescribedMirror, topic: &MirroredTopic) -> String {
    let CopyFigures { stopped_partitions, unknown_partitions, unchecked_partitions, lag_offsets, .. } = topic.figures;
    match topic.partitions.iter().find_map(|it| Some((it.partition_index, it.fault.as_ref()?))) {
        _ if topic.is_promoted => "promoted".to_owned(),
        Some((index, why)) => format!("{stopped_partitions} stopped; partition {index}: {why}"),
        None if &*mirror.state == "paused" => "paused".to_owned(),
        None if unknown_partitions > 0 => "starting".to_owned(),
        None if unchecked_partitions > 0 => {
            format!("{unchecked_partitions} may have missed a tombstone; to be compared")
        }
        None if lag_offsets > 0 => "copying".to_owned(),
        None => "up to date".to_owned(),
    }
}

fn partitions_table(mirror: &DescribedMirror) -> Section {
    let row = |topic: &MirroredTopic, it: &MirroredPartition| {
        let offsets = [it.end_offset, it.source_end_offset].map(|offset| cell(offset, |offset| offset.to_string()));
        let rest = [show_age(it.lag_ms), it.fault.as_deref().unwrap_or_default().to_owned()];
        [[topic.name.to_string(), it.partition_index.to_string()], offsets, rest].concat()
    };
    Section::Table {
        headings: vec!["TOPIC", "#PARTITION", "#END", "#SOURCE END", "#BEHIND", "FAULT"],
        rows: mirror.topics.iter().flat_map(|topic| topic.partitions.iter().map(move |it| row(topic, it))).collect(),
    }
}

/// Returns the copied share of the offsets, unless the lag of some partitions is unknown.
fn progress(figures: &CopyFigures) -> Option<f64> {
    let (copied, lag) = (figures.copied_offsets as f64, figures.lag_offsets as f64);
    (figures.unknown_partitions == 0).then(|| if lag > 0.0 { copied / (copied + lag) } else { 1.0 })
}

fn show_progress(figures: &CopyFigures) -> String {
    progress(figures).map_or("-".to_owned(), |share| format!("{}%", (100.0 * share).floor()))
}

fn figures_value(figures: &CopyFigures) -> Value {
    json!({
        "partitions": figures.partitions, "stopped_partitions": figures.stopped_partitions,
        "unchecked_partitions": figures.unchecked_partitions,
        "unknown_partitions": figures.unknown_partitions, "lag_records": figures.lag_offsets, "lag_ms": figures.lag_ms,
        "copied_records": figures.copied_offsets, "missed_records": figures.skipped_offsets,
        "progress": progress(figures), "bytes_per_second": figures.bytes_per_second,
        "remaining_ms": known(figures.remaining_ms),
    })
}
