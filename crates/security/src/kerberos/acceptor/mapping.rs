//! `sasl.kerberos.principal.to.local.rules`: from a principal to the name of a user.
//!
//! ```text
//! DEFAULT
//! RULE:[COUNT:FORMAT](FILTER)s/PATTERN/REPLACEMENT/g/L       each part after `]` is optional
//! ```
//! The first rule that applies gives the name. As in Kafka, the filter ends at the first `)`, and
//! the pattern and the replacement at the first `/`.

use regex_lite::Regex;

use crate::kerberos::error::KerberosError::{self, Refused};
use crate::kerberos::name::KerberosName;
use crate::substitution::{self, Case};

const SYNTAX: &str = "write DEFAULT or RULE:[COUNT:FORMAT](FILTER)s/PATTERN/REPLACEMENT/[g][/L|/U]";

/// A parsed list of rules.
#[derive(Clone, Debug)]
pub struct LocalNameRules(Vec<LocalNameRule>);

#[derive(Clone, Debug)]
enum LocalNameRule {
    Default,
    Custom { count: usize, format: String, filter: Option<Regex>, edit: Option<NameEdit>, case: Case },
}

/// The part `s/PATTERN/REPLACEMENT/g` of a rule.
#[derive(Clone, Debug)]
struct NameEdit {
    pattern: Regex,
    replacement: String,
    matches_max: usize,
}

impl Default for LocalNameRules {
    fn default() -> Self {
        LocalNameRules(vec![LocalNameRule::Default])
    }
}

impl LocalNameRules {
    /// Parses the elements of the setting.
    ///
    /// # Errors
    /// A message for the operator.
    pub fn parse(rules: &[String]) -> Result<Self, String> {
        if rules.is_empty() {
            return Err("there must be at least one rule, such as DEFAULT".to_owned());
        }
        let parse = |rule: &String| LocalNameRule::parse(rule).map_err(|reason| format!("`{rule}`: {reason}"));
        rules.iter().map(parse).collect::<Result<_, _>>().map(LocalNameRules)
    }

    /// Returns the name of the user.
    ///
    /// # Errors
    /// No rule applies, or the first one that applies gives no simple name.
    pub fn apply(&self, name: &KerberosName, default_realm: &str) -> Result<String, KerberosError> {
        let is_simple = |text: &str| !text.is_empty() && !text.contains(['/', '@']);
        let parts: Vec<&str> = [&name.realm].into_iter().chain(&name.components).map(String::as_str).collect();
        // With a separator inside a component, a principal could pass for one of another realm.
        if !matches!(name.components.len(), 1 | 2) || !parts.iter().all(|part| is_simple(part)) {
            return Err(Refused("the client's principal has neither the form NAME@REALM nor NAME/HOST@REALM"));
        }
        match self.0.iter().find_map(|rule| rule.apply(&parts, default_realm)) {
            Some(user) if is_simple(&user) => Ok(user),
            Some(_) => Err(Refused("sasl.kerberos.principal.to.local.rules give a name that is empty, or has / or @")),
            None => Err(Refused("no rule in sasl.kerberos.principal.to.local.rules applies to the principal")),
        }
    }
}

impl LocalNameRule {
    fn parse(mut text: &str) -> Result<Self, String> {
        if text == "DEFAULT" {
            return Ok(LocalNameRule::Default);
        }
        let rest = &mut text;
        let count: u8 = take_between(rest, "RULE:[", ':').and_then(|count| count.parse().ok()).ok_or(SYNTAX)?;
        let (count, format) = (usize::from(count), take_between(rest, "", ']').ok_or(SYNTAX)?.to_owned());
        if fill(&format, &vec![""; count + 1]).is_none() {
            return Err(format!("each $ in the format needs a number from 0 to {count}"));
        }
        let whole = |filter| substitution::compile(&format!("^(?:{})$", without_quotations(filter)));
        let filter = take_between(rest, "(", ')').map(whole).transpose()?;
        let edit = take_between(rest, "s/", '/').map(|pattern| NameEdit::parse(pattern, rest)).transpose()?;
        match Case::at_start(rest.strip_prefix('/').unwrap_or(rest)) {
            (case, "") => Ok(LocalNameRule::Custom { count, format, filter, edit, case }),
            _ => Err(SYNTAX.to_owned()),
        }
    }

    /// `parts` are the realm and at least one component.
    fn apply(&self, parts: &[&str], default_realm: &str) -> Option<String> {
        let LocalNameRule::Custom { count, format, filter, edit, case } = self else {
            return (parts[0] == default_realm).then(|| parts[1].to_owned());
        };
        let applies = |text: &String| parts.len() == count + 1 && filter.as_ref().is_none_or(|it| it.is_match(text));
        let text = fill(format, parts).filter(applies)?;
        Some(case.apply(match edit {
            Some(edit) => substitution::replace(&edit.pattern, &text, &edit.replacement, edit.matches_max),
            None => text,
        }))
    }
}

impl NameEdit {
    /// Takes the replacement and its flag from the start of `rest`.
    fn parse(pattern: &str, rest: &mut &str) -> Result<Self, String> {
        let pattern = substitution::compile(&without_quotations(pattern))?;
        let replacement = take_between(rest, "", '/').ok_or(SYNTAX)?.to_owned();
        if !substitution::has_all_groups(&pattern, &replacement) {
            return Err("each $ in the replacement must name a group of the pattern".to_owned());
        }
        let matches_max = if rest.starts_with('g') { usize::MAX } else { 1 };
        *rest = rest.strip_prefix('g').unwrap_or(rest);
        Ok(NameEdit { pattern, replacement, matches_max })
    }
}

/// If `rest` begins with `open`, removes it up to the first `close`, and returns the text between.
fn take_between<'a>(rest: &mut &'a str, open: &str, close: char) -> Option<&'a str> {
    let (inner, after) = rest.strip_prefix(open)?.split_once(close)?;
    *rest = after;
    Some(inner)
}

/// Replaces each `$NUMBER` with that part. Returns `None` if there is no such part.
fn fill(format: &str, parts: &[&str]) -> Option<String> {
    let mut pieces = format.split('$');
    let start = pieces.next()?.to_owned();
    pieces.try_fold(start, |text, piece| {
        let (number, literal) = piece.split_at(piece.bytes().take_while(u8::is_ascii_digit).count());
        Some(text + parts.get(number.parse::<usize>().ok()?)? + literal)
    })
}

/// Replaces Java's `\Q...\E` with escaped text. Hadoop's tools write realms in this way.
fn without_quotations(pattern: &str) -> String {
    let (mut plain, mut rest) = (String::new(), pattern.chars());
    while let Some(character) = rest.next() {
        match (character, rest.as_str().strip_prefix('Q')) {
            ('\\', Some(quoted)) => {
                let (literal, after) = quoted.split_once("\\E").unwrap_or((quoted, ""));
                plain.push_str(&regex_lite::escape(literal));
                rest = after.chars();
            }
            ('\\', None) => plain.extend([character].into_iter().chain(rest.next())),
            _ => plain.push(character),
        }
    }
    plain
}
