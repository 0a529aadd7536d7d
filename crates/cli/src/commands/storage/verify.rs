//! `ailurus storage verify`: lets the brokers read all objects, and compare them with the lists.

use ailurus_wire::verify_store::{VerifyStoreRequest, VerifyStoreResponse};
use clap::Args;
use serde_json::json;

use super::status::{fault, tiered_topics};
use crate::args::units::{counted, show_bytes};
use crate::output::activity;
use crate::output::error::CommandError;
use crate::output::report::{ProgressUnit, Section, tell};
use crate::session::Session;

/// Unneeded objects that the JSON report names. Further ones are only counted.
const NAMED_MAX: usize = 1000;

/// The leaders download every object, which the provider of the store may charge for.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus storage verify\n  ailurus storage verify orders")]
pub(crate) struct VerifyStorageArgs {
    /// Only the objects of these topics, without the search for objects that no topic needs. In a
    /// quoted pattern `*` matches any characters and `?` matches one.
    #[arg(value_name = "TOPIC", value_delimiter = ',')]
    topics: Vec<String>,
}

/// The results so far.
#[derive(Default)]
struct StoreFindings {
    partitions: i64,
    segments: i64,
    bytes: i64,
    listed: i64,
    unneeded_count: i64,
    unneeded: Vec<String>,
    problems: Vec<String>,
}

impl VerifyStorageArgs {
    pub(super) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let mut found = StoreFindings::default();
        let Some(outcome) = session.wait_for(self.examine(session, &mut found)).await else {
            found.problems.iter().for_each(|problem| tell(&format!("problem: {problem}")));
            let (read, problems) =
                (show_bytes(found.bytes.unsigned_abs()), counted(found.problems.len() as i64, "problem"));
            return Err(
                session.gave_up(&format!("the verification is incomplete; it has read {read}, and found {problems}"))
            );
        };
        outcome.and_then(|()| found.show(session, self.topics.is_empty()))
    }

    async fn examine(&self, session: &Session, found: &mut StoreFindings) -> Result<(), CommandError> {
        let tiers = tiered_topics(session, &self.topics).await?;
        let total = Some(tiers.iter().map(|tier| tier.remote_bytes.unsigned_abs()).sum());
        let progress = session.output.progress(ProgressUnit::Bytes { total });
        for tier in &tiers {
            for partition in session.client.topic(&tier.topic, false).await?.partitions {
                let (topic, partition_index) = (Some(tier.topic.clone()), partition.partition);
                let mut request = VerifyStoreRequest { topic, partition_index, ..Default::default() };
                while request.from_offset >= 0 {
                    let part = session.client.verify_store(&request).await.map_err(fault)?;
                    progress.inc(part.size_bytes.unsigned_abs());
                    found.add_read(&part, &format!("{}:{partition_index}", tier.topic));
                    request.from_offset = part.next_offset;
                }
                found.partitions += 1;
            }
        }
        progress.finish_and_clear();
        let mut next = self.topics.is_empty().then(VerifyStoreRequest::default);
        while let Some(request) = next {
            activity::set(format!("listing the store: {}", counted(found.listed, "object")));
            let part = session.client.verify_store(&request).await.map_err(fault)?;
            found.add_listed(&part);
            next = part.next_page.map(|page| VerifyStoreRequest { page: Some(page), ..request });
        }
        Ok(())
    }
}

impl StoreFindings {
    fn add_read(&mut self, part: &VerifyStoreResponse, partition: &str) {
        self.segments += i64::from(part.objects);
        self.bytes += part.size_bytes;
        self.problems.extend(part.problems.iter().map(|problem| format!("{partition}: {problem}")));
    }

    fn add_listed(&mut self, part: &VerifyStoreResponse) {
        self.listed += i64::from(part.objects);
        self.unneeded_count += part.unneeded.len() as i64;
        self.unneeded.extend(part.unneeded.iter().take(NAMED_MAX - self.unneeded.len()).map(ToString::to_string));
        self.problems.extend(part.problems.iter().map(ToString::to_string));
    }

    /// Prints the report. With problems, fails without a message, so that only the exit code is
    /// added.
    fn show(self, session: &Session, is_listed: bool) -> Result<(), CommandError> {
        let json = json!({
            "sound": self.problems.is_empty(), "problems": self.problems, "partitions": self.partitions,
            "segments": self.segments, "bytes": self.bytes, "objects": is_listed.then_some(self.listed),
            "unneeded_count": is_listed.then_some(self.unneeded_count), "unneeded": self.unneeded,
        });
        let read = format!("{} of {}", show_bytes(self.bytes.unsigned_abs()), counted(self.partitions, "partition"));
        let mut sections = vec![Section::line(match (self.problems.len(), is_listed) {
            (0, true) => format!("sound: read {read}, and listed {}", counted(self.listed, "object")),
            (0, false) => format!("sound: read {read}"),
            (count, _) => format!("not sound: read {read}, and found {}", counted(count as i64, "problem")),
        })];
        sections.extend(self.problems.iter().map(|problem| Section::line(format!("  {problem}"))));
        if self.unneeded_count > 0 {
            let unneeded = counted(self.unneeded_count, "object");
            sections.push(Section::line(format!("note: no partition needs {unneeded}; see remote.delete.delay.ms")));
        }
        session.output.show(&json, &sections)?;
        if self.problems.is_empty() { Ok(()) } else { Err(CommandError::reported()) }
    }
}
