//! Regular expressions that clients send, in the syntax of RE2 without Unicode classes.
//!
//! As in Kafka, an expression must match a name as a whole. Matching takes time proportional to the
//! length of the name times the size of the compiled expression, and that size is limited.

use regex_lite::{Regex, RegexBuilder};

/// Maximum size of a compiled expression, in bytes. This suffices for about 8,000 literal
/// characters, and limits the time for matching the longest topic name to some milliseconds.
const COMPILED_BYTES_MAX: usize = 256 << 10;

/// A compiled regular expression.
#[derive(Clone, Debug)]
pub struct Pattern(Regex);

impl Pattern {
    /// Compiles an expression.
    ///
    /// # Errors
    /// A message for users if the expression is malformed or too large.
    pub fn compile(expression: &str) -> Result<Pattern, String> {
        let build = |text: &str| {
            let built = RegexBuilder::new(text).size_limit(COMPILED_BYTES_MAX).build();
            built.map_err(|error| format!("the regular expression is not valid: {error}"))
        };
        let expression = without_quotes(expression);
        // An expression such as `a)(b` is malformed, but would be accepted inside the group.
        build(&expression)?;
        build(&format!(r"\A(?:{expression})\z")).map(Pattern)
    }

    /// Returns whether the expression matches the whole name.
    pub fn matches(&self, name: &str) -> bool {
        self.0.is_match(name)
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
