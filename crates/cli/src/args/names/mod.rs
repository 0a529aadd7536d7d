//! Names of topics and groups: patterns, and suggestions for mistyped names.
//!
//! A pattern is a word with `*` (any characters) or `?` (one character). Names of topics contain
//! neither, so a name is never mistaken for a pattern. Regular expressions are not supported,
//! because the name `orders.eu` would also match `orders-eu`.

pub(crate) mod remarks;

use std::time::Duration;

pub(crate) use ailurus_base::text::matches_pattern as matches;
use ailurus_client::{Client, TopicMetadata};
use ailurus_rt as rt;

use crate::output::error::{CommandError, Missing};

/// Time limit for the search for a similar name. It is short because the command has already
/// failed.
const SEARCH_TIME: Duration = Duration::from_secs(2);

/// Returns the names that `words` stand for, without duplicates. Names are returned as they are,
/// patterns as the topics that match.
///
/// # Errors
/// A pattern matches no topic and `may_match_none` is false, or a word is neither a name nor a
/// pattern.
pub(crate) async fn expand(
    client: &Client,
    words: &[String],
    may_match_none: bool,
) -> Result<Vec<String>, CommandError> {
    words.iter().try_for_each(|word| check(word))?;
    let topics = match words.iter().any(|word| is_pattern(word)) {
        true => client.metadata(None, false).await?.topics,
        false => Vec::new(),
    };
    let mut names: Vec<String> = Vec::new();
    for word in words {
        let found = match is_pattern(word) {
            true => topics.iter().filter(|topic| selects(word, topic, false)).map(|topic| topic.name.clone()).collect(),
            false => vec![word.clone()],
        };
        if found.is_empty() && !may_match_none {
            let sentence = format!("no topic matches `{word}`");
            return Err(CommandError::refused(sentence).hint("`*` matches any characters and `?` matches one"));
        }
        names.extend(found);
    }
    let mut seen = std::collections::BTreeSet::new();
    names.retain(|name| seen.insert(name.clone()));
    Ok(names)
}

/// Returns whether a word is a pattern and not a name.
pub(crate) fn is_pattern(word: &str) -> bool {
    word.contains(['*', '?'])
}

/// Refuses words that look like regular expressions, because they would match nothing.
fn check(word: &str) -> Result<(), CommandError> {
    match word.contains(['^', '$', '(', ')', '[', ']', '{', '}', '|', '+', '\\']) {
        true => Err(CommandError::usage(format!("`{word}` is neither a topic name nor a pattern"))
            .hint("in a pattern, `*` matches any characters and `?` matches one: 'orders-*'")),
        false => Ok(()),
    }
}

/// Returns whether a word selects this topic. A pattern matches an internal topic only if
/// `internal` is true or the pattern begins with `_`, similar to hidden files in a shell.
pub(crate) fn selects(word: &str, topic: &TopicMetadata, internal: bool) -> bool {
    matches(word, &topic.name) && (!topic.internal || internal || word.starts_with('_'))
}

/// Adds a similar existing name to a fault about a name that does not exist.
pub(crate) async fn suggest(client: &Client, fault: CommandError) -> CommandError {
    let Some(missing) = fault.missing().cloned() else { return fault };
    let search = async {
        Some(match &missing {
            Missing::Topic(name) => {
                let topics = client.metadata(None, false).await.ok()?.topics;
                nearest(name, topics.iter().map(|topic| &topic.name[..])).map(str::to_owned)
            }
            Missing::Group(name) => {
                let groups = client.list_groups().await.ok()?;
                nearest(name, groups.iter().map(|group| &group.id[..])).map(str::to_owned)
            }
        })
    };
    match rt::timeout(SEARCH_TIME, search).await {
        // The coordinator answers like this for a group of another type.
        Ok(Some(Some(near))) if matches!(&missing, Missing::Group(name) if *name == near) => {
            CommandError::refused(format!("group `{near}` is not a consumer group"))
                .hint("the offsets of a share group are changed with Apache Kafka's `kafka-share-groups.sh`")
        }
        Ok(Some(Some(near))) => fault.did_you_mean(&near),
        _ => fault,
    }
}

/// Returns `; did you mean ...?` with the name of another existing topic or group, or nothing. It
/// ends the notice that a command has created `new`.
pub(crate) async fn instead_of(client: &Client, new: Missing) -> String {
    let search = async {
        let (name, others): (_, Vec<String>) = match &new {
            Missing::Topic(name) => {
                (name, client.metadata(None, false).await.ok()?.topics.into_iter().map(|it| it.name).collect())
            }
            Missing::Group(name) => (name, client.list_groups().await.ok()?.into_iter().map(|it| it.id).collect()),
        };
        let near = nearest(name, others.iter().map(String::as_str).filter(|other| other != name))?;
        Some(format!("; did you mean `{near}`?"))
    };
    rt::timeout(SEARCH_TIME, search).await.ok().flatten().unwrap_or_default()
}

/// Returns the name that is most similar to `name`: one that differs by a few typos or has an
/// additional ending.
pub(crate) fn nearest<'a>(name: &str, among: impl Iterator<Item = &'a str>) -> Option<&'a str> {
    let typed = name.to_lowercase();
    let distance = |known: &str| match known.to_lowercase() {
        known if known == typed => 0,
        known if typed.len() >= 3 && known.starts_with(&typed) => 1,
        known => strsim::damerau_levenshtein(&typed, &known),
    };
    let (distance, near) = among.map(|known| (distance(known), known)).min()?;
    // A name of one letter is similar to every other one, so there is no suggestion for it.
    (distance <= 1.max(name.len() / 4) && distance < name.len()).then_some(near)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn patterns() {
        for (pattern, name, fits) in [
            ("a*", "abc", true),
            ("*c", "abc", true),
            ("a*c*", "abcd", true),
            ("a*bc", "abbbc", true),
            ("*a*b", "xaxb", true),
            ("a?c", "abc", true),
            ("a?", "a", false),
            ("??", "ab", true),
            ("abc", "abcd", false),
            ("abc", "abc", true),
            ("*", "", true),
            ("a*b", "a", false),
            ("a.c", "abc", false),
        ] {
            assert_eq!(matches(pattern, name), fits, "{pattern} {name}");
        }
        // The cost is at most the product of both lengths, even with many stars.
        assert!(!matches(&"a*".repeat(100), &"b".repeat(249)) && !matches(&"*a".repeat(100), &"a".repeat(99)));
    }

    #[test]
    fn regular_expressions_are_refused() {
        for word in ["^orders", "orders-(eu|us)", "orders[0-9]"] {
            assert!(check(word).is_err(), "{word}");
        }
        assert!(check("orders.eu_1-a").is_ok() && check("orders*").is_ok());
    }

    #[test]
    fn similar_names_are_suggested() {
        let known = ["greetings", "orders", "orders-eu", "t"];
        let near = |name| nearest(name, known.iter().copied());
        let cases = [
            ("greeting", Some("greetings")),
            ("Orders", Some("orders")),
            ("oders", Some("orders")),
            ("ord", Some("orders")),
            ("payments", None),
            ("xyz", None),
            ("u", None),
        ];
        for (name, expected) in cases {
            assert_eq!(near(name), expected, "{name}");
        }
    }
}
