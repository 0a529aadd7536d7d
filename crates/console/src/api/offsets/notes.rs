//! Remarks on an answer that is incomplete.

use std::collections::BTreeMap;

use ailurus_model::NodeId;

/// The reasons why figures are missing.
#[derive(Default)]
pub(crate) struct Notes {
    /// The brokers that have not answered, each with the first reason.
    silent: BTreeMap<i32, String>,
    /// The number of partitions for which no leader has answered.
    leaderless: usize,
}

impl Notes {
    /// Notes that a broker has not answered.
    pub(crate) fn missing(&mut self, broker: i32, why: String) {
        self.silent.entry(broker).or_insert(why);
    }

    /// Notes that no leader has answered for this many partitions.
    pub(crate) fn leaderless(&mut self, partitions: usize) {
        self.leaderless = partitions;
    }

    /// Returns the answers that there are, and notes the brokers without one.
    pub(crate) fn answers<T>(&mut self, results: Vec<(NodeId, Result<T, String>)>) -> Vec<T> {
        let answer =
            |(broker, result): (NodeId, Result<T, String>)| result.map_err(|why| self.missing(broker.0, why)).ok();
        results.into_iter().filter_map(answer).collect()
    }

    /// Returns one sentence for each broker. If all have answered, a sentence counts the
    /// partitions without a leader.
    pub(crate) fn into_sentences(self) -> Vec<String> {
        if self.silent.is_empty() && self.leaderless > 0 {
            return vec![format!("Figures may be incomplete (partitions without a leader: {}).", self.leaderless)];
        }
        let sentence = |(broker, why): (i32, String)| {
            let name = format!("broker {broker}");
            let why = if why.starts_with(&name) { why } else { format!("{name}: {why}") };
            format!("Figures may be incomplete ({}).", why.trim_end_matches('.'))
        };
        self.silent.into_iter().map(sentence).collect()
    }
}
