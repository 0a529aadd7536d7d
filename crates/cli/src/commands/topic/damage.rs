//! `ailurus topic skip-damage`: removes damaged records.

use ailurus_client::admin::cluster::damage::ReportedDamage;
use ailurus_client::{ClientError, TopicPartition};
use clap::Args;
use serde_json::{Value, json};

use crate::args::resolve::partitions_of;
use crate::args::units::counted;
use crate::output::consent::Consent;
use crate::output::error::CommandError;
use crate::output::report::Section;
use crate::session::Session;

/// Damaged batches are removed permanently, on the disk and in the object store. All other records
/// are kept, with their offsets.
#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus topic skip-damage orders --dry-run\n  \
    ailurus topic skip-damage orders -p 3 --offset 1200")]
pub(crate) struct SkipDamage {
    /// Name of the topic.
    topic: String,
    /// Only this partition.
    #[arg(short, long, value_name = "N", value_parser = clap::value_parser!(i32).range(0..))]
    partition: Option<i32>,
    /// An offset at which a consumer stopped; needed if no consumer has read the damaged record
    /// since the broker started.
    #[arg(short, long, value_name = "OFFSET", requires = "partition", value_parser = clap::value_parser!(i64).range(0..))]
    offset: Option<i64>,
    #[command(flatten)]
    consent: Consent,
}

/// Damaged ranges, by partition.
type Found = Vec<(TopicPartition, Vec<ReportedDamage>)>;

impl SkipDamage {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CommandError> {
        let chosen = self.partition.map(|partition| vec![partition]);
        let partitions = partitions_of(&session.client, &self.topic, chosen.as_deref(), false).await?;
        let found = self.look(session, &partitions).await?;
        if found.is_empty() {
            let none = format!("topic {} has no known damage", self.topic);
            let mut lines = vec![Section::line(none)];
            if self.offset.is_none() {
                lines.push(Section::line(
                    "if a consumer stopped at an offset, specify it: --partition N --offset OFFSET",
                ));
            }
            return session.output.show(&json!([]), &lines);
        }
        if self.consent.dry_run {
            return session.output.show(&values(&found), &[table(&found)]);
        }
        let action = format!("remove the damaged records at {} of topic `{}`", offsets(&found), self.topic);
        self.consent.ask(&action, &[table(&found)]).await?;
        let mut skipped = Found::new();
        for (partition, shown) in found {
            let removed = self.skip_shown(session, &partition, &shown).await?;
            skipped.extend((!removed.is_empty()).then_some((partition, removed)));
        }
        let done =
            format!("removed the damaged records at {}; all other records of the topic can be read", offsets(&skipped));
        session.output.show(&values(&skipped), &[table(&skipped), Section::line(done)])
    }

    /// Removes the damage of one partition. One request may leave some in the object store, so the
    /// command repeats it, as long as the operator has seen all that remains.
    async fn skip_shown(
        &self,
        session: &Session,
        (topic, partition): &TopicPartition,
        shown: &[ReportedDamage],
    ) -> Result<Vec<ReportedDamage>, CommandError> {
        let ask = async |only_look| session.client.skip_damage(topic, *partition, self.offset, only_look).await;
        let (mut removed, mut before) = (Vec::new(), Vec::new());
        loop {
            let left = ask(true).await.map_err(fault)?;
            if left.is_empty() {
                removed.sort_by_key(|damage: &ReportedDamage| damage.from);
                removed.dedup_by_key(|damage| damage.from);
                return Ok(removed);
            }
            if left == before || !are_within(&left, shown) {
                let error = CommandError::refused(format!("partition {partition} has further damage"));
                return Err(error.hint("run the command again to see it"));
            }
            removed.extend(ask(false).await.map_err(fault)?);
            before = left;
        }
    }

    async fn look(&self, session: &Session, partitions: &[TopicPartition]) -> Result<Found, CommandError> {
        let mut found = Vec::new();
        for (topic, partition) in partitions {
            let damages = session.client.skip_damage(topic, *partition, self.offset, true).await.map_err(fault)?;
            if !damages.is_empty() {
                found.push(((topic.clone(), *partition), damages));
            }
        }
        Ok(found)
    }
}

/// Returns whether each offset of `damages` is in one of the ranges that were `shown`.
fn are_within(damages: &[ReportedDamage], shown: &[ReportedDamage]) -> bool {
    let mut shown: Vec<_> = shown.iter().map(|it| (it.from, it.to)).collect();
    shown.sort_unstable();
    let reach =
        |from| shown.iter().fold(from, |reached, &(from, to)| if from <= reached { to.max(reached) } else { reached });
    damages.iter().all(|damage| reach(damage.from) >= damage.to)
}

fn fault(error: ClientError) -> CommandError {
    match error {
        ClientError::Lost { peer, why } => CommandError::refused(format!("the broker at {peer} did not answer: {why}"))
            .hint("only Ailurus supports this request, and older versions do not"),
        error => error.into(),
    }
}

/// Returns the number of damaged offsets as text.
fn offsets(found: &Found) -> String {
    let count: i64 = found.iter().flat_map(|(_, damages)| damages).map(|damage| damage.to - damage.from).sum();
    counted(count, "offset")
}

fn table(found: &Found) -> Section {
    let row = |partition: i32, damage: &ReportedDamage| {
        let last = damage.to - 1;
        vec![partition.to_string(), damage.from.to_string(), last.to_string(), damage.reason.clone()]
    };
    let rows = found.iter().flat_map(|((_, partition), all)| all.iter().map(|damage| row(*partition, damage)));
    Section::Table { headings: vec!["#PARTITION", "#FROM", "#TO", "DAMAGE"], rows: rows.collect() }
}

fn values(found: &Found) -> Value {
    let value = |(topic, partition): &TopicPartition, damage: &ReportedDamage| {
        json!({
            "topic": topic, "partition": partition, "from": damage.from, "to": damage.to - 1, "damage": damage.reason,
        })
    };
    found.iter().flat_map(|(place, all)| all.iter().map(move |damage| value(place, damage))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::output::report::render;

    #[test]
    fn the_report_lists_the_damaged_offsets() {
        let damage = |from, to| ReportedDamage { from, to, reason: "a.log at byte 7: bad crc".into() };
        let found = vec![(("orders".to_owned(), 3), vec![damage(10, 20), damage(100, 101)])];
        let expected = "\
PARTITION  FROM   TO  DAMAGE
        3    10   19  a.log at byte 7: bad crc
        3   100  100  a.log at byte 7: bad crc
";
        assert_eq!(render(&[table(&found)]), expected);
        assert_eq!(offsets(&found), "11 offsets");
        assert_eq!(values(&found)[1]["to"], 100);
    }

    #[test]
    fn only_offsets_that_were_shown_are_removed() {
        let damage = |from, to| ReportedDamage { from, to, reason: String::new() };
        let shown = [damage(20, 30), damage(10, 20), damage(40, 41)];
        for (from, to, is_shown) in [(10, 30, true), (12, 13, true), (9, 11, false), (25, 41, false), (30, 31, false)] {
            assert_eq!(are_within(&[damage(from, to)], &shown), is_shown, "{from} to {to}");
        }
    }
}
