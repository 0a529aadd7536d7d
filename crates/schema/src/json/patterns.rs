//! The compiled regular expressions of a schema.
//!
//! A match takes linear time, unless the pattern has lookaround or a backreference.

use std::collections::{BTreeMap, BTreeSet};

use jsonschema::error::ValidationErrorKind;
use jsonschema::{Draft, PatternOptions, Validator};
use serde_json::{Value, json};

use super::dialects::{from_java, strict};
use super::graph::SubschemaGraph;
use crate::budget::InputBudget;
use crate::error::{Checked, InputFault, excerpt, refuse};
use crate::limits::{
    BACKTRACKS_MAX, PATTERN_BYTES_MAX, PATTERN_DEPTH_MAX, PATTERN_TEXT_BYTES_MAX, PATTERNS_BYTES_MAX, PATTERNS_MAX,
};

/// The patterns of a schema by their text.
pub(super) struct CompiledPatterns(BTreeMap<String, CompiledPattern>);

pub(super) struct CompiledPattern {
    engine: PatternEngine,
    text_bytes: usize,
    backtracks: bool,
}

enum PatternEngine {
    /// A schema with only this pattern. The library translates ECMAScript's syntax.
    EcmaScript(Box<Validator>),
    /// The library's own engine, for a pattern that only Java accepts.
    Java(Box<fancy_regex::Regex>),
}

impl CompiledPatterns {
    pub(super) fn new(graph: &SubschemaGraph) -> Checked<Self> {
        let mut patterns = BTreeSet::new();
        for node in &graph.nodes {
            patterns.extend(node.get("pattern").and_then(Value::as_str));
            patterns.extend(node.edges_of("patternProperties").iter().map(|edge| edge.key.as_str()));
        }
        // The engine compiles the parts before, in and after each lookaround separately.
        let programs: usize = patterns.iter().map(|pattern| 1 + 2 * backtracking_parts(pattern)).sum();
        InputBudget::new(PATTERNS_MAX, "patterns").spend(programs)?;
        let bytes_max = PATTERN_BYTES_MAX.min(PATTERNS_BYTES_MAX / programs.max(1));
        let compiled = patterns.into_iter().map(|text| Ok((text.to_owned(), CompiledPattern::new(text, bytes_max)?)));
        compiled.collect::<Checked<_>>().map(Self)
    }

    /// Returns a pattern of the schema.
    pub(super) fn get(&self, pattern: &str) -> &CompiledPattern {
        &self.0[pattern]
    }
}

impl CompiledPattern {
    fn new(text: &str, bytes_max: usize) -> Checked<Self> {
        InputBudget::new(PATTERN_TEXT_BYTES_MAX, "bytes for a pattern").spend(text.len())?;
        InputBudget::new(PATTERN_DEPTH_MAX, "levels of groups in a pattern").spend(depth(text))?;
        let (options, backtracks) = (jsonschema::options().with_draft(Draft::Draft7), backtracking_parts(text) > 0);
        let options = if backtracks {
            let engine = PatternOptions::fancy_regex().backtrack_limit(BACKTRACKS_MAX);
            options.with_pattern_options(engine.size_limit(bytes_max).dfa_size_limit(bytes_max))
        } else {
            options.with_pattern_options(PatternOptions::regex().size_limit(bytes_max).dfa_size_limit(bytes_max))
        };
        let build =
            |text: &str| options.build(&json!({"pattern": text})).ok().map(|it| PatternEngine::EcmaScript(it.into()));
        let build_java = |text: &str| {
            let mut builder = fancy_regex::RegexBuilder::new(text);
            builder.backtrack_limit(BACKTRACKS_MAX).delegate_size_limit(bytes_max).delegate_dfa_size_limit(bytes_max);
            builder.build().ok().map(|it| PatternEngine::Java(it.into()))
        };
        let is_shallow = |it: &String| depth(it) <= PATTERN_DEPTH_MAX;
        let in_strict_syntax = || build(&Some(strict(text)).filter(|it| it != text).filter(is_shallow)?);
        let in_java = || build_java(&Some(strict(&from_java(text))).filter(is_shallow)?);
        let Some(engine) = build(text).or_else(in_strict_syntax).or_else(in_java) else {
            refuse!("the pattern `{}` is invalid, or exceeds the limit of {bytes_max} compiled bytes", excerpt(text));
        };
        Ok(Self { engine, text_bytes: text.len(), backtracks })
    }

    /// Returns the steps as which a match counts. A lookaround can read the rest of the text at
    /// each position.
    pub(super) fn steps(&self, bytes: usize) -> usize {
        let backtracking = BACKTRACKS_MAX / 16 + bytes * bytes.min(BACKTRACKS_MAX) / 512;
        (1 + bytes / 4) * (1 + self.text_bytes / 256) + if self.backtracks { backtracking } else { 0 }
    }

    /// Returns whether the string `text` matches.
    pub(super) fn matches(&self, text: &Value) -> Checked<bool> {
        let verdict = match &self.engine {
            PatternEngine::Java(regex) => regex.is_match(text.as_str().unwrap_or_default()).ok(),
            PatternEngine::EcmaScript(validator) if !self.backtracks => Some(validator.is_valid(text)),
            PatternEngine::EcmaScript(validator) => match validator.validate(text) {
                Ok(()) => Some(true),
                Err(error) => matches!(error.kind(), ValidationErrorKind::Pattern { .. }).then_some(false),
            },
        };
        verdict.ok_or_else(|| {
            InputFault::new(format!("a pattern exceeds the limit of {BACKTRACKS_MAX} backtracking steps"))
        })
    }
}

/// Returns an upper bound for the levels of groups in `pattern`, or `usize::MAX` if it stacks
/// quantifiers, which also nest.
fn depth(pattern: &str) -> usize {
    const QUANTIFIERS_MAX: usize = 3;
    // The flag `x`, which ECMAScript lacks, allows comments with any brackets.
    let mut flags = pattern.split("(?").skip(1).flat_map(|rest| rest.bytes().take_while(u8::is_ascii_alphabetic));
    if flags.any(|flag| flag == b'x') {
        return usize::MAX;
    }
    // The end of an unusual class depends on the dialect. No group counts as ended after it.
    let mut is_doubtful = pattern.contains("(?#") || pattern.contains("[]") || pattern.contains("[^]");
    let (mut bytes, mut depth, mut deepest) = (pattern.bytes(), 0_usize, 0);
    let (mut quantifiers, mut is_in_class, mut is_in_braces) = (0, false, false);
    while let Some(byte) = bytes.next() {
        match byte {
            b'\\' => drop(bytes.next()),
            b'[' => (is_doubtful, is_in_class) = (is_doubtful || is_in_class, true),
            b']' => is_in_class = false,
            _ if is_in_class && !is_doubtful => continue,
            b'(' => depth += 1,
            b')' if !is_doubtful => depth = depth.saturating_sub(1),
            _ => {}
        }
        quantifiers = match byte {
            b'*' | b'+' | b'?' | b'{' => quantifiers + 1,
            b'0'..=b'9' | b',' | b'}' if is_in_braces => quantifiers,
            _ => 0,
        };
        is_in_braces = byte == b'{' || (is_in_braces && byte != b'}');
        deepest = deepest.max(if quantifiers > QUANTIFIERS_MAX { usize::MAX } else { depth });
    }
    deepest
}

/// Returns an upper bound for the number of lookarounds and backreferences in `pattern`.
fn backtracking_parts(pattern: &str) -> usize {
    let backreferences =
        pattern.as_bytes().windows(2).filter(|pair| matches!(pair, [b'\\', b'1'..=b'9' | b'k'])).count();
    backreferences + ["(?=", "(?!", "(?<=", "(?<!"].iter().map(|start| pattern.matches(start).count()).sum::<usize>()
}
