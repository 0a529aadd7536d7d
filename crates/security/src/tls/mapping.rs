//! `ssl.principal.mapping.rules`: from the subject of a certificate to the name of a user.
//!
//! The rules are separated by commas, and the first one that applies gives the name. `DEFAULT`
//! gives the subject itself. `RULE:pattern/replacement/` applies if the pattern matches the whole
//! subject, and may be followed by `L` or `U` for lower or upper case. Patterns run in linear time,
//! so they have no look-around and no back references.

use regex_lite::Regex;

use super::error::TlsConfigError;
use crate::substitution::{Case, compile, replace};

/// A parsed list of mapping rules.
#[derive(Clone, Debug)]
pub struct MappingRules(Vec<Rule>);

#[derive(Clone, Debug)]
enum Rule {
    Default,
    Replace { whole: Regex, pattern: Regex, replacement: String, case: Case },
}

impl Default for MappingRules {
    fn default() -> Self {
        MappingRules(vec![Rule::Default])
    }
}

impl MappingRules {
    /// Parses the value of the setting.
    pub fn parse(text: &str) -> Result<MappingRules, TlsConfigError> {
        parse(text)
            .map(MappingRules)
            .map_err(|reason| TlsConfigError::Setting { setting: "ssl.principal.mapping.rules", reason })
    }

    /// Returns the name of the user with this subject. Only an empty subject may have an empty
    /// name.
    pub fn apply(&self, subject: &str) -> Result<String, TlsConfigError> {
        let name = self.0.iter().find_map(|rule| rule.apply(subject));
        name.filter(|name| !name.is_empty() || subject.is_empty())
            .ok_or_else(|| TlsConfigError::Unmapped(subject.to_owned()))
    }
}

impl Rule {
    fn apply(&self, subject: &str) -> Option<String> {
        let Rule::Replace { whole, pattern, replacement, case } = self else { return Some(subject.to_owned()) };
        whole.is_match(subject).then(|| case.apply(replace(pattern, subject, replacement, usize::MAX)))
    }
}

fn parse(text: &str) -> Result<Vec<Rule>, String> {
    let (mut rules, mut rest) = (Vec::new(), text.trim());
    while !rest.is_empty() {
        let malformed = || format!("`{rest}` must begin with DEFAULT or RULE:pattern/replacement/[L|U]");
        let (rule, after) = match rest.strip_prefix("DEFAULT") {
            Some(after) => (Rule::Default, after),
            None => {
                let (pattern, after) = rest.strip_prefix("RULE:").and_then(until_slash).ok_or_else(malformed)?;
                let (replacement, after) = until_slash(after).ok_or_else(malformed)?;
                let (case, after) = Case::at_start(after);
                let (pattern, whole) = (compile(pattern)?, compile(&format!("^(?:{pattern})$"))?);
                (Rule::Replace { whole, pattern, replacement: replacement.to_owned(), case }, after)
            }
        };
        rules.push(rule);
        rest = match after.trim_start() {
            "" => "",
            after => after.strip_prefix(',').ok_or_else(|| format!("a comma is missing before `{after}`"))?.trim(),
        };
    }
    if rules.is_empty() { Err("there must be at least one rule, such as DEFAULT".into()) } else { Ok(rules) }
}

/// Splits `text` at its first slash that is not escaped.
fn until_slash(text: &str) -> Option<(&str, &str)> {
    let mut characters = text.char_indices();
    loop {
        match characters.next()? {
            (_, '\\') => _ = characters.next(),
            (at, '/') => return Some((&text[..at], &text[at + 1..])),
            _ => {}
        }
    }
}
