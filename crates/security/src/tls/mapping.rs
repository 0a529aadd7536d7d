//! `ssl.principal.mapping.rules`: from the subject of a certificate to the name of a user.
//!
//! The rules are separated by commas, and the first one that applies gives the name. `DEFAULT`
//! gives the subject itself. `RULE:pattern/replacement/` applies if the pattern matches the whole
//! subject, and may be followed by `L` or `U` for lower or upper case. Patterns run in linear time,
//! so they have no look-around and no back references.

use regex_lite::{Captures, Regex};

use super::error::TlsConfigError;

/// A parsed list of mapping rules.
#[derive(Clone, Debug)]
pub struct MappingRules(Vec<Rule>);

#[derive(Clone, Debug)]
enum Rule {
    Default,
    Replace { whole: Regex, pattern: Regex, replacement: String, case: Case },
}

#[derive(Clone, Copy, Debug)]
enum Case {
    Keep,
    Lower,
    Upper,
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
        let name = whole.is_match(subject).then(|| replace_all(pattern, subject, replacement))?;
        Some(match case {
            Case::Keep => name,
            Case::Lower => name.to_lowercase(),
            Case::Upper => name.to_uppercase(),
        })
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
                let (case, after) = case_of(after);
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

fn case_of(text: &str) -> (Case, &str) {
    match text.split_at_checked(1) {
        Some(("L", rest)) => (Case::Lower, rest),
        Some(("U", rest)) => (Case::Upper, rest),
        _ => (Case::Keep, text),
    }
}

fn compile(pattern: &str) -> Result<Regex, String> {
    Regex::new(pattern).map_err(|error| format!("the pattern `{pattern}` is not supported: {error}"))
}

/// Replaces each match as Java does, which also finds an empty match directly after another match.
fn replace_all(pattern: &Regex, subject: &str, replacement: &str) -> String {
    let (mut name, mut copied, mut from) = (String::new(), 0, 0);
    while let Some(groups) = pattern.captures_at(subject, from) {
        let found = groups.get(0).expect("group 0 is the match");
        name.push_str(&subject[copied..found.start()]);
        expand(&groups, replacement, &mut name);
        (copied, from) = (found.end(), found.end());
        if found.is_empty() {
            let Some(next) = subject[from..].chars().next() else { break };
            from += next.len_utf8();
        }
    }
    name + &subject[copied..]
}

/// Appends `replacement` with its groups. A reference to a group that does not exist is plain text.
fn expand(groups: &Captures<'_>, replacement: &str, name: &mut String) {
    let mut rest = replacement.chars();
    while let Some(character) = rest.next() {
        match (character, reference(groups, rest.as_str())) {
            ('\\', _) => name.extend(rest.next()),
            ('$', Some((group, after))) => {
                name.push_str(group);
                rest = after.chars();
            }
            _ => name.push(character),
        }
    }
}

/// Returns the group that `text` names at its start, and the text behind. A number has as many
/// digits as still give an existing group.
fn reference<'g, 't>(groups: &Captures<'g>, text: &'t str) -> Option<(&'g str, &'t str)> {
    if let Some((group, after)) = text.strip_prefix('{').and_then(|text| text.split_once('}')) {
        return Some((groups.name(group).map_or("", |found| found.as_str()), after));
    }
    let digits = text.bytes().take_while(u8::is_ascii_digit).count();
    (1..=digits).rev().find_map(|digits| {
        let number = text[..digits].parse().ok().filter(|number| *number < groups.len())?;
        Some((groups.get(number).map_or("", |found| found.as_str()), &text[digits..]))
    })
}
