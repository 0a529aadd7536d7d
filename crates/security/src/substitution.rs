//! Replaces the matches of a pattern as Java does. Kafka's rules for the names of users need this,
//! both for certificates and for Kerberos.

use regex_lite::{Captures, Regex};

/// The case of a rule's result.
#[derive(Clone, Copy, Debug)]
pub(crate) enum Case {
    Keep,
    Lower,
    Upper,
}

impl Case {
    /// Reads an optional `L` or `U`, and returns the text behind it.
    pub(crate) fn at_start(text: &str) -> (Case, &str) {
        match text.split_at_checked(1) {
            Some(("L", rest)) => (Case::Lower, rest),
            Some(("U", rest)) => (Case::Upper, rest),
            _ => (Case::Keep, text),
        }
    }

    pub(crate) fn apply(self, name: String) -> String {
        match self {
            Case::Keep => name,
            Case::Lower => name.to_lowercase(),
            Case::Upper => name.to_uppercase(),
        }
    }
}

pub(crate) fn compile(pattern: &str) -> Result<Regex, String> {
    Regex::new(pattern).map_err(|error| format!("the pattern `{pattern}` is not supported: {error}"))
}

/// Returns whether each unescaped `$` in `replacement` names a group of `pattern`.
pub(crate) fn has_all_groups(pattern: &Regex, replacement: &str) -> bool {
    let is_group = |text: &str| match text.strip_prefix('{').and_then(|text| text.split_once('}')) {
        Some((name, _)) => pattern.capture_names().any(|known| known == Some(name)),
        None => text.get(..1).is_some_and(|digit| digit.parse().is_ok_and(|it: usize| it < pattern.captures_len())),
    };
    replacement.replace(r"\\", "_").replace(r"\$", "_").split('$').skip(1).all(is_group)
}

/// Replaces the first matches. As in Java, an empty match may directly follow another match.
pub(crate) fn replace(pattern: &Regex, subject: &str, replacement: &str, matches_max: usize) -> String {
    let (mut name, mut copied, mut from) = (String::new(), 0, 0);
    for _ in 0..matches_max {
        let Some(groups) = pattern.captures_at(subject, from) else { break };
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
