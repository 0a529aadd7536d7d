//! The engine and the limits for the regular expressions of a schema.
//!
//! The engine takes linear time, unless a pattern has lookaround or a backreference.

use std::collections::BTreeSet;

use jsonschema::{PatternOptions, ValidationOptions, Validator};
use serde_json::{Value, json};

use super::graph::SubschemaGraph;
use crate::budget::Allowance;
use crate::error::Checked;
use crate::limits::{BACKTRACKS_MAX, PATTERN_BYTES_MAX, PATTERN_TEXT_BYTES_MAX, PATTERNS_BYTES_MAX, PATTERNS_MAX};

/// How the patterns of one schema are compiled.
#[derive(Clone, Copy)]
pub(super) struct PatternSettings {
    backtracks: bool,
    /// The compiled size of each pattern.
    bytes_max: usize,
}

impl PatternSettings {
    pub(super) fn new(graph: &SubschemaGraph) -> Checked<Self> {
        let mut patterns = BTreeSet::new();
        for node in &graph.nodes {
            patterns.extend(node.get("pattern").and_then(Value::as_str));
            patterns.extend(node.edges_of("patternProperties").iter().map(|edge| edge.key.as_str()));
        }
        let longest = patterns.iter().map(|pattern| pattern.len()).max().unwrap_or(0);
        Allowance::new(PATTERN_TEXT_BYTES_MAX, "bytes for a pattern").spend(longest)?;
        // The engine compiles the parts before, in and after each lookaround separately.
        let programs: usize = patterns.iter().map(|pattern| 1 + 2 * backtracking_parts(pattern)).sum();
        Allowance::new(PATTERNS_MAX, "patterns").spend(programs)?;
        Ok(Self {
            backtracks: programs > patterns.len(),
            bytes_max: PATTERN_BYTES_MAX.min(PATTERNS_BYTES_MAX / programs.max(1)),
        })
    }

    pub(super) fn backtracks(self) -> bool {
        self.backtracks
    }

    /// Returns the options for a validator. `format` is an annotation in all drafts.
    pub(super) fn options<'a>(self) -> ValidationOptions<'a> {
        let (options, bytes) = (jsonschema::options().offline().should_validate_formats(false), self.bytes_max);
        if self.backtracks {
            let engine = PatternOptions::fancy_regex().backtrack_limit(BACKTRACKS_MAX);
            options.with_pattern_options(engine.size_limit(bytes).dfa_size_limit(bytes))
        } else {
            options.with_pattern_options(PatternOptions::regex().size_limit(bytes).dfa_size_limit(bytes))
        }
    }

    /// Returns a validator for the strings that match one pattern of the schema.
    pub(super) fn matcher(self, pattern: &str) -> Option<Validator> {
        let schema = json!({"$schema": "http://json-schema.org/draft-07/schema#", "pattern": pattern});
        self.options().build(&schema).ok()
    }
}

/// Returns an upper bound for the number of lookarounds and backreferences in `pattern`.
fn backtracking_parts(pattern: &str) -> usize {
    let backreferences =
        pattern.as_bytes().windows(2).filter(|pair| matches!(pair, [b'\\', b'1'..=b'9' | b'k'])).count();
    backreferences + ["(?=", "(?!", "(?<=", "(?<!"].iter().map(|start| pattern.matches(start).count()).sum::<usize>()
}
