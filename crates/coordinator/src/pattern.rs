//! Regular expressions that clients send, in the syntax of RE2/J.
//!
//! As in Kafka, an expression must match a name as a whole. Matching takes time proportional to the
//! length of the name times the size of the compiled expression, and that size is limited.

use ailurus_model::FormatLevel;
use ailurus_rt::Limit;
use ailurus_settings::re2::{self, COMPILED_BYTES_MAX, RegexError};
use regex_lite::Regex;

/// The limit for the compiled size that is tried first. Each further attempt allows eight times as
/// much, because `regex_lite` does not report the size.
const COMPILED_BYTES_FIRST: usize = 4 << 10;

/// The largest compiled expression that brokers of the first format level accept, in bytes.
const FIRST_LEVEL_BYTES_MAX: usize = 256 << 10;

/// Size of one state of a compiled expression, in bytes.
const STATE_BYTES: usize = 32;

/// A compiled regular expression.
#[derive(Clone, Debug)]
pub struct RegexPattern {
    regex: Regex,
    /// An upper bound for the size of `regex`, in bytes.
    bytes: usize,
}

impl RegexPattern {
    /// Compiles an expression into at most `bytes_max`, which is `max.regex.bytes`. Its default
    /// suffices for about 8,000 literal characters, and limits the time for matching the longest
    /// topic name to some milliseconds.
    ///
    /// # Errors
    /// A message for users if the expression is malformed or too large.
    pub fn compile(expression: &str, bytes_max: usize) -> Result<RegexPattern, String> {
        RegexPattern::translate(expression, bytes_max).map_err(|error| match error {
            RegexError::Malformed(reason) => format!("the regular expression is not valid: {reason}"),
            RegexError::TooLarge => {
                let reason = format!("the regular expression needs more than {bytes_max} bytes; raise max.regex.bytes");
                Limit::RegexBytes.reached(&reason);
                reason
            }
        })
    }

    /// Compiles an expression that a group has stored, whatever limit applied then. The log of a
    /// group may also have expressions that only `regex_lite` accepts, and their members must keep
    /// their topics.
    pub(crate) fn compile_stored(expression: &str) -> Option<RegexPattern> {
        let as_written = |_| RegexPattern::build(&without_quotes(expression), COMPILED_BYTES_MAX);
        RegexPattern::translate(expression, COMPILED_BYTES_MAX).or_else(as_written).ok()
    }

    /// Returns the format level from which brokers read a well-formed expression as this one does.
    /// Those of the first level give it to `regex_lite` without a translation, for which `\<` and
    /// `\>` are the boundaries of a word.
    pub(crate) fn level_to_store(expression: &str) -> FormatLevel {
        let plain = without_quotes(expression);
        let has_boundary = plain.split(r"\\").any(|part| part.contains(r"\<") || part.contains(r"\>"));
        let compiles = re2::build(&plain, FIRST_LEVEL_BYTES_MAX).is_ok()
            && RegexPattern::build(&plain, FIRST_LEVEL_BYTES_MAX).is_ok();
        if compiles && !has_boundary { FormatLevel::FIRST } else { FormatLevel::SECOND }
    }

    fn translate(expression: &str, bytes_max: usize) -> Result<RegexPattern, RegexError> {
        RegexPattern::build(&re2::translate(expression, bytes_max)?.text, bytes_max)
    }

    /// Compiles a well-formed expression in the syntax of `regex_lite`.
    fn build(expression: &str, bytes_max: usize) -> Result<RegexPattern, RegexError> {
        let (whole, mut bytes) = (format!(r"\A(?:{expression})\z"), COMPILED_BYTES_FIRST.min(bytes_max));
        loop {
            match re2::build(&whole, bytes) {
                Err(RegexError::TooLarge) if bytes < bytes_max => bytes = bytes_max.min(8 * bytes),
                built => return built.map(|regex| RegexPattern { regex, bytes }),
            }
        }
    }

    /// Returns an upper bound for the work of compiling the expression, in the unit of
    /// [`RegexPattern::work`].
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

/// Replaces each `\Q...\E` by its escaped text. `regex_lite` does not understand such quotes.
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

    const BYTES_MAX: usize = 256 << 10;

    #[test]
    fn only_expressions_that_need_a_translation_need_the_second_level() {
        for (expression, level) in [(r"a.*\Q\<.\E", 1), (r"a\\<", 1), (r"\pL+", 2), (r"\<a", 2), ("(?:a{1000}){9}", 2)]
        {
            assert_eq!(RegexPattern::level_to_store(expression), FormatLevel(level), "{expression}");
        }
    }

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
            assert_eq!(
                RegexPattern::compile(expression, BYTES_MAX).unwrap().matches(name),
                expected,
                "{expression} {name}"
            );
        }
    }

    /// RE2/J 1.8 gives the same answers: expression, a name that matches, and one that does not.
    #[test]
    fn expressions_mean_what_they_mean_in_re2j() {
        let cases = [
            (r"\pL+\p{Nd}", "aB1", "a11"),
            (r"\P{Lu}\p{^Ll}\P{^Pd}", "aB-", "Aa-"),
            (r"[\p{Greek}\p{Latin}]\p{Common}\p{Any}", "a.b", "aab"),
            (r"\p{Han}|b", "b", "a"),
            (r"(?i)\p{Lu}[^k]\W", "ab-", "aK-"),
            (r"\141\0601\55\x2e\x{5F}", "a01-._", "a0"),
            ("a{1000}|b{0}c{2,}", "ccc", "c"),
            ("a{,2}", "a{,2}", "aa"),
            ("a{01}|{|}", "a{01}", "a"),
            ("[]a]+[^]]", "]ab", "a]"),
            ("[a&&b~~[]+", "a&~[", "c"),
            (r"[\d-a+--]+", "1-a,", "b"),
            ("[[:^alpha:][:upper:]]+", "1A", "a"),
            (r"\<a\>\_", "<a>_", "a_"),
            (r"\Qab\E*", "abb", "abab"),
            (r"a\Q\E+\Q(", "aa(", "("),
            ("a{2}(?i)+", "aaaa", "aaa"),
            ("(a(?i)b|c)d", "Cd", "cD"),
            ("(?)(?ii-sU)(?P<1>a)(?<b>b)", "AB", "a"),
            (r"^*a\b-\B-$", "a--", "a-"),
            (r"[^\x00-\x{10FFFF}]|\x{D800}|[\x{D800}-\x{E000}a]", "a", "b"),
            (r"(?m)a$\n^b(?s).", "a\nb\n", "ab"),
            (r"\s", "\x0c", "\x0b"),
        ];
        for (expression, matching, other) in cases {
            let pattern =
                RegexPattern::compile(expression, BYTES_MAX).unwrap_or_else(|error| panic!("{expression}: {error}"));
            assert!(pattern.matches(matching) && !pattern.matches(other), "{expression}");
        }
    }

    #[test]
    fn expressions_that_re2j_refuses_are_refused() {
        let cases = r"[ [] [b-a] [a-\d] [[:word]:] [[:Alpha:]] [\b] [\Q] ( a)(b * a|+ (?i)* a** a+?? a*+ a{1}{2} {* a{1001}
            a{2,1} a{1,99999999999} (a)\1 \8 \ \E \Z \C \u0041 \h \x4 \x{} \x{+1} \x{110000} \p \pé \p{} \p{Alpha}
            \p{greek} (?=a) (?<=a)b (?x)a (?u)a (?i-)a (?--i)a (?P<>a) (?P<a.b>a) (?P<n>a)(?<n>b) (?P=n)";
        for expression in cases.split_whitespace() {
            assert!(RegexPattern::compile(expression, BYTES_MAX).is_err(), "{expression}");
        }
    }

    #[test]
    fn huge_expressions_are_refused() {
        let repeated = [("(", 10_000), (r"\PP", 20_000), ("(?:)", 20_000), ("a", 9000)];
        let mut cases = Vec::from(repeated.map(|(text, count)| text.repeat(count)));
        cases.extend(["((a{100}){100}){100}".to_owned(), format!("a{}", "*(?i)".repeat(10_000))]);
        cases.push(format!("{}a{}", "(".repeat(10_000), ")".repeat(10_000)));
        for expression in cases {
            assert!(RegexPattern::compile(&expression, BYTES_MAX).is_err(), "{expression}");
        }
    }

    #[test]
    fn an_expression_that_needs_a_raised_limit_still_matches_once_it_is_stored() {
        let expression = format!("{}|b", "a".repeat(30_000));
        assert!(RegexPattern::compile(&expression, BYTES_MAX).unwrap_err().contains("max.regex.bytes"));
        assert!(RegexPattern::compile(&expression, COMPILED_BYTES_MAX).unwrap().matches("b"));
        assert!(RegexPattern::compile_stored(&expression).unwrap().matches("b"));
    }

    #[test]
    fn a_stored_expression_that_re2j_refuses_still_matches() {
        assert!(RegexPattern::compile_stored(r"(?x) \Qa.\E \u0062").unwrap().matches("a.b"));
    }
}
