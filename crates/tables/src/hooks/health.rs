//! The findings about tables in `ailurus cluster health`.

use std::collections::BTreeMap;
use std::time::Duration;

use ailurus_cluster::health::{Diagnosis, Finding};

use super::lookup::TopicTableStatus;
use crate::status::{TableState, TableStatus};

/// A table may wait for this time without a finding, as it does during a failover.
const WAIT_MS_MAX: u64 = 30_000;
/// A table with a longer lag is behind. This is twice the highest `iceberg.target.lag.ms`.
const LAG_MS_MAX: u64 = 1_800_000;

const NEXT: &str = "`ailurus table describe TOPIC` names the next step.";

/// Returns one finding for each kind of trouble, with the reason of the first table that has it.
pub(super) fn findings(tables: &[TopicTableStatus]) -> Vec<Finding> {
    let mut kinds = BTreeMap::new();
    for (topic, status) in tables {
        for finding in findings_of(status.as_ref()) {
            let kind = kinds.entry(finding.diagnosis.what.clone());
            kind.and_modify(|(_, others, _)| *others += 1).or_insert((topic, 0_usize, finding));
        }
    }
    let mut all = Vec::new();
    for (trouble, (topic, others, mut finding)) in kinds {
        let others = if others > 0 { format!(", like {others} more") } else { String::new() };
        finding.diagnosis.what = format!("the table of {topic} {trouble}{others}");
        all.push(finding);
    }
    all
}

/// Returns the findings about one table. Their summaries lack the subject.
fn findings_of(status: Option<&TableStatus>) -> Vec<Finding> {
    let risk = |what, why: &str| Diagnosis::risk(what, why, NEXT).finding(None);
    let Some(status) = status else {
        return vec![risk("is in an unknown state", "The leader of partition 0 has not answered.")];
    };
    let of_error = status.error.as_deref().and_then(|error| match status.state {
        TableState::Stopped => Some(Diagnosis::problem("has stopped", error, NEXT)),
        _ if status.error_age_ms <= WAIT_MS_MAX => None,
        TableState::Waiting => Some(Diagnosis::problem("gets no rows", error, NEXT)),
        _ => Some(Diagnosis::risk("is not maintained", error, NEXT)),
    });
    let mut all = Vec::from_iter(of_error.map(|it| it.finding(Some(Duration::from_millis(status.error_age_ms)))));
    if status.state == TableState::Following && status.lag_ms > LAG_MS_MAX {
        all.push(risk("is behind", &format!("Records have waited for {} minutes.", status.lag_ms / 60_000)));
    }
    if status.missed_offsets > 0 {
        all.push(risk(
            "has a gap",
            &format!("Offsets that the topic has deleted too early: {}.", status.missed_offsets),
        ));
    }
    if status.rejected_rows > 0 {
        all.push(risk("has rejected records", &format!("Records that cannot be converted: {}.", status.rejected_rows)));
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn summaries(statuses: Vec<Option<TableStatus>>) -> String {
        let found = findings(&Vec::from_iter(statuses.into_iter().map(|status| ("t".into(), status))));
        let mark = |it: &Diagnosis| it.what.replace("the table of t ", if it.is_problem { "problem: " } else { "" });
        found.iter().map(|finding| mark(&finding.diagnosis)).collect::<Vec<_>>().join("; ")
    }

    #[test]
    fn only_a_table_that_stands_still_is_a_problem() {
        let failing =
            |state, error_age_ms| TableStatus { state, error: Some("why".into()), error_age_ms, ..Default::default() };
        let lagging = |state| TableStatus { state, lag_ms: LAG_MS_MAX + 1, ..Default::default() };
        let cases = [
            (TableStatus::default(), ""),
            (failing(TableState::Stopped, 0), "problem: has stopped"),
            (failing(TableState::Waiting, WAIT_MS_MAX), ""),
            (failing(TableState::Waiting, WAIT_MS_MAX + 1), "problem: gets no rows"),
            (failing(TableState::Following, WAIT_MS_MAX + 1), "is not maintained"),
            (lagging(TableState::Following), "is behind"),
            (lagging(TableState::Backfilling), ""),
            (
                TableStatus { missed_offsets: 1, rejected_rows: 1, ..Default::default() },
                "has a gap; has rejected records",
            ),
        ];
        for (status, expected) in cases {
            assert_eq!(summaries(vec![Some(status)]), expected);
        }
        assert_eq!(summaries(vec![None; 3]), "is in an unknown state, like 2 more");
    }
}
