//! Regular expressions that clients send, in the syntax of RE2 without Unicode classes.
//!
//! As in Kafka, an expression must match a name as a whole. Matching takes time proportional to the
//! length of the name times the size of the compiled expression, and that size is limited.

use regex_lite::{Regex, RegexBuilder};

/// Maximum size of a compiled expression, in bytes. This suffices for about 8,000 literal
/// characters, and limits the time for matching the longest topic name to some milliseconds.
const COMPILED_BYTES_MAX: usize = 256 << 10;

/// Limits for the compiled size that are tried in turn, because `regex_lite` does not report the
/// size.
const COMPILED_BYTES: [usize; 3] = [4 << 10, 32 << 10, COMPILED_BYTES_MAX];

/// Size of one state of a compiled expression, in bytes.
const STATE_BYTES: usize = 32;

/// A compiled regular expression.
#[derive(Clone, Debug)]
pub struct Pattern {
    regex: Regex,
    /// An upper bound for the size of `regex`, in bytes.
    bytes: usize,
}

impl Pattern {
    /// Compiles an expression.
    ///
    /// # Errors
    /// A message for users if the expression is malformed or too large.
    pub fn compile(expression: &str) -> Result<Pattern, String> {
        let expression = without_quotes(expression);
        let invalid = |error| format!("the regular expression is not valid: {error}");
        // An expression such as `a)(b` is malformed, but would be accepted inside the group.
        RegexBuilder::new(&expression).size_limit(COMPILED_BYTES_MAX).build().map_err(invalid)?;
        let whole = format!(r"\A(?:{expression})\z");
        let build = |bytes| RegexBuilder::new(&whole).size_limit(bytes).build().map(|regex| Pattern { regex, bytes });
        let [small, medium, large] = COMPILED_BYTES;
        build(small).or_else(|_| build(medium)).or_else(|_| build(large)).map_err(invalid)
    }

    /// Returns an upper bound for the work of compiling the expression, in the unit of
    /// [`Pattern::work`].
    pub fn compile_work(&self) -> usize {
        self.bytes
    }

    /// Returns an upper bound for the work of matching the name: states times characters.
    pub fn work(&self, name: &str) -> usize {
        self.bytes / STATE_BYTES * name.len()
    }

    /// Returns whether the expression matches the whole name.
    pub fn matches(&self, name: &str) -> bool {
        self.regex.is_match(name)
    }
}

/// Replaces each `\Q...\E` by its escaped text. Java's `Pattern.quote` writes such quotes. RE2
/// understands them, but `regex_lite` does not.
fn without_quotes(expression: &str) -> String {
    let mut plain = String::with_capacity(expression.len());
    let mut rest = expression.chars();
    while let Some(next) = rest.next() {
        match rest.as_str().strip_prefix('Q').filter(|_| next == '\\') {
            Some(quoted) => {
                let (text, after) = quoted.split_once(r"\E").unwrap_or((quoted, ""));
                plain.push_str(&regex_lite::escape(text));
                rest = after.chars();
            }
            None => {
                plain.push(next);
                plain.extend((next == '\\').then(|| rest.next()).flatten());
            }
        }
    }
    plain
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_expression_matches_whole_names() {
        let cases = [
            ("a.*", "abc", true),
            ("a", "abc", false),
            ("a|abc", "abc", true),
            ("(^a.*)|(^b.*)", "bc", true),
            ("(?i)A[[:digit:]]+", "a12", true),
            (r"\Qa.b\E-\d", "a.b-1", true),
            (r"\Qa.b\E-\d", "axb-1", false),
            (r"\\Q", r"\Q", true),
        ];
        for (expression, name, expected) in cases {
            assert_eq!(Pattern::compile(expression).unwrap().matches(name), expected, "{expression} {name}");
        }
    }

    #[test]
    fn malformed_and_huge_expressions_are_refused() {
        for expression in ["[", "a)(b", "*", r"(a)\1", "(?=a)", "((a{100}){100}){100}", &"(".repeat(10_000)] {
            assert!(Pattern::compile(expression).is_err(), "{expression}");
        }
    }
}
