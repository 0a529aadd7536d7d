//! A mapping whose keys were checked against a table of fields, with its values by type.

use ailurus_settings::Unit;

use super::fields::{self, EXTENSION_PREFIX, FieldRow, ValueShape};
use crate::error::{ContentError, FilePlace};
use crate::model::SecretSource;
use crate::yaml::scalar::{boolean, plain_digits};
use crate::yaml::tree::{YamlEntry, YamlNode, YamlValue, key_excerpt};

/// The maximum length in bytes of a word that is compared with valid ones, or quoted.
const WORD_BYTES_MAX: usize = 120;

/// Words of other tools, each with the field that has its meaning here.
const HABITS: [(&str, &str); 8] = [
    ("config", "settings"),
    ("configs", "settings"),
    ("configuration", "settings"),
    ("replicationfactor", "replicas"),
    ("replication", "replicas"),
    ("numpartitions", "partitions"),
    ("principal", "allow"),
    ("schema", "text"),
];

pub(super) type ReadResult<T> = Result<T, ContentError>;

/// A mapping that has all required fields, and no unknown ones.
#[derive(Clone, Copy)]
pub(super) struct CheckedMapping<'a> {
    node: &'a YamlNode,
    rows: &'static [FieldRow],
}

/// Returns a word without its case and its separators.
fn folded(word: &str) -> String {
    word.chars().filter(|c| !"-_.".contains(*c)).flat_map(char::to_lowercase).collect()
}

/// Returns the valid word that differs from `word` by a few typos.
pub(super) fn nearest<'a>(word: &str, valid: &[&'a str]) -> Option<&'a str> {
    let word = (word.len() <= WORD_BYTES_MAX).then(|| folded(word))?;
    let habit =
        HABITS.iter().filter(|(habit, _)| *habit == word).find_map(|(_, own)| valid.iter().find(|it| *it == own));
    let (distance, near) = valid.iter().map(|it| (strsim::damerau_levenshtein(&word, &folded(it)), *it)).min()?;
    habit.copied().or((distance <= 2.max(word.len() / 3) && distance < word.len()).then_some(near))
}

/// Returns the end of a sentence about an invalid word.
fn advice(word: &str, valid: &[&str]) -> String {
    match nearest(word, valid) {
        Some(near) => format!("did you mean `{near}`?"),
        None => format!("write one of {}", valid.join(", ")),
    }
}

pub(super) fn excerpt(text: &str) -> String {
    text.chars().take(WORD_BYTES_MAX).collect()
}

/// Returns the text of a value. `field` is its name in errors.
pub(super) fn text_of<'a>(node: &'a YamlNode, field: &str) -> ReadResult<&'a str> {
    match &node.value {
        YamlValue::Scalar(text) if !text.is_empty() => Ok(text),
        YamlValue::Scalar(_) => Err(node.place.error(format!("`{field}` is empty"))),
        YamlValue::Null => Err(node.place.error(format!("`{field}` has no value; the text null needs quotes"))),
        YamlValue::List(_) => Err(node.place.error(format!("`{field}` takes one value, not a list"))),
        YamlValue::Mapping(_) => Err(node.place.error(format!("`{field}` takes a value, not a mapping"))),
    }
}

/// Returns the source of a secret. Errors quote nothing, because the secret itself may be there.
pub(super) fn secret_of(node: &YamlNode, field: &str) -> ReadResult<SecretSource> {
    let wrong = || {
        let forms = "{file: PATH}, {env: VARIABLE} or {secret: NAME, key: KEY}";
        let names: Vec<&str> = fields::SECRET.iter().map(|row| row.name).collect();
        let near =
            node.entries().iter().filter(|it| !names.contains(&&*it.key)).find_map(|it| nearest(&it.key, &names));
        let near = near.map(|near| format!("; did you mean `{near}`?")).unwrap_or_default();
        node.place.error(format!("`{field}` is a secret, so it takes {forms}{near}"))
    };
    let source = CheckedMapping::new(node, field, fields::SECRET).map_err(|_| wrong())?;
    let owned = |name| source.text(name).map(|text| text.map(str::to_owned));
    match (owned("file")?, owned("env")?, owned("secret")?, owned("key")?) {
        (Some(path), None, None, None) => Ok(SecretSource::File(path)),
        (None, Some(name), None, None) => Ok(SecretSource::Variable(name)),
        (None, None, Some(name), key) => {
            Ok(SecretSource::Kubernetes { name, key: key.unwrap_or("password".to_owned()), is_optional: false })
        }
        _ => Err(wrong()),
    }
}

impl<'a> CheckedMapping<'a> {
    /// Checks the keys of a mapping. `what` names it in errors, such as `a topic`.
    pub(super) fn new(node: &'a YamlNode, what: &str, rows: &'static [FieldRow]) -> ReadResult<Self> {
        Self::except(node, what, rows, |_| false)
    }

    /// Checks the keys of a whole document, which may have further ones for anchors and editors.
    pub(super) fn document(node: &'a YamlNode) -> ReadResult<Self> {
        Self::except(node, "a document", fields::DOCUMENT, |key| key.starts_with(EXTENSION_PREFIX) || key == "$schema")
    }

    fn except(
        node: &'a YamlNode,
        what: &str,
        rows: &'static [FieldRow],
        is_free: fn(&str) -> bool,
    ) -> ReadResult<Self> {
        let names: Vec<&str> = rows.iter().map(|row| row.name).collect();
        if !matches!(node.value, YamlValue::Mapping(_) | YamlValue::Null) {
            return Err(node.place.error(format!("{what} is a mapping with the fields {}", names.join(", "))));
        }
        let is_unknown = |entry: &&YamlEntry| !names.contains(&&*entry.key) && !is_free(&entry.key);
        if let Some(YamlEntry { key, place, .. }) = node.entries().iter().find(is_unknown) {
            let word = key_excerpt(key);
            return Err(place.error(match () {
                () if key.starts_with(char::is_whitespace) => "indent with ordinary spaces only".to_owned(),
                () if names.contains(&&word[..]) => format!("write a colon and a space after `{word}`"),
                () => format!("{what} has no field `{word}`; {}", advice(&word, &names)),
            }));
        }
        match rows.iter().find(|row| row.is_required && node.get(row.name).is_none()) {
            Some(row) => Err(node.place.error(format!("{what} needs the field `{}`", row.name))),
            None => Ok(CheckedMapping { node, rows }),
        }
    }

    pub(super) fn place(&self) -> &'a FilePlace {
        &self.node.place
    }

    /// Returns the line of a field, or else that of the mapping.
    pub(super) fn place_of(&self, field: &str) -> &'a FilePlace {
        self.get(field).map_or(self.place(), |node| &node.place)
    }

    fn shape(&self, field: &str) -> &'static ValueShape {
        &self.rows.iter().find(|row| row.name == field).expect("the table has each field that is read").shape
    }

    pub(super) fn get(&self, field: &str) -> Option<&'a YamlNode> {
        self.shape(field);
        self.node.get(field)
    }

    pub(super) fn items(&self, field: &str) -> &'a [YamlNode] {
        self.get(field).map_or(&[], YamlNode::items)
    }

    pub(super) fn text(&self, field: &str) -> ReadResult<Option<&'a str>> {
        self.get(field).map(|node| text_of(node, field)).transpose()
    }

    /// Returns the text of a required field.
    pub(super) fn name(&self, field: &str) -> ReadResult<&'a str> {
        Ok(self.text(field)?.expect("required fields were checked"))
    }

    pub(super) fn texts(&self, field: &str) -> ReadResult<Vec<String>> {
        self.items(field).iter().map(|item| text_of(item, field).map(str::to_owned)).collect()
    }

    /// Like [`CheckedMapping::texts`], where an empty list must not pass for a missing one.
    pub(super) fn some_texts(&self, field: &str) -> ReadResult<Option<Vec<String>>> {
        match (self.get(field), self.texts(field)?) {
            (None, _) => Ok(None),
            (Some(node), texts) if texts.is_empty() => Err(node.place.error(format!("`{field}` is empty"))),
            (Some(_), texts) => Ok(Some(texts)),
        }
    }

    /// Returns the mapping in a field, unless the field is missing or null.
    pub(super) fn mapping(&self, field: &str) -> ReadResult<Option<CheckedMapping<'a>>> {
        let ValueShape::Mapping(rows) = self.shape(field) else { unreachable!("`{field}` is no mapping") };
        let node = self.get(field).filter(|node| !node.is_null());
        node.map(|node| CheckedMapping::new(node, &format!("`{field}`"), rows)).transpose()
    }

    pub(super) fn secret(&self, field: &str) -> ReadResult<Option<SecretSource>> {
        self.get(field).map(|node| secret_of(node, field)).transpose()
    }

    pub(super) fn boolean(&self, field: &str) -> ReadResult<Option<bool>> {
        let wrong = |text| self.place_of(field).error(format!("`{field}` is true or false, not `{}`", excerpt(text)));
        self.text(field)?.map(|text| boolean(text).ok_or_else(|| wrong(text))).transpose()
    }

    pub(super) fn count<T: TryFrom<i64>>(&self, field: &str) -> ReadResult<Option<T>> {
        let ValueShape::Count(max) = *self.shape(field) else { unreachable!("`{field}` is no count") };
        let Some(text) = self.text(field)? else { return Ok(None) };
        let wrong = |why: String| self.place_of(field).error(format!("`{field}` {why}"));
        let number = plain_digits(text).map_err(wrong)?.parse().ok().filter(|number| (1..=max).contains(number));
        let number = number.and_then(|number: i64| T::try_from(number).ok());
        number.map(Some).ok_or_else(|| wrong(format!("is a whole number from 1 to {max}, not `{}`", excerpt(text))))
    }

    /// Returns a number that is not negative, and may be written with a unit.
    pub(super) fn amount(&self, field: &str, unit: Unit) -> ReadResult<Option<f64>> {
        let Some(text) = self.text(field)? else { return Ok(None) };
        let wrong = |why: String| self.place_of(field).error(format!("`{field}` {why}"));
        let digits = plain_digits(text.trim_end_matches("/s")).map_err(wrong)?;
        let number = unit.read(&digits).map_err(wrong)?.map(|number| number as f64).or(digits.parse().ok());
        let number = number.filter(|number| number.is_finite() && *number >= 0.0);
        number.map(Some).ok_or_else(|| wrong(format!("is a positive number, not `{}`", excerpt(text))))
    }

    /// Returns the words of a field, as the table spells them.
    pub(super) fn words(&self, field: &str) -> ReadResult<Vec<&'static str>> {
        let (ValueShape::Word(valid) | ValueShape::List(ValueShape::Word(valid))) = self.shape(field) else {
            unreachable!("`{field}` takes no words")
        };
        let word = |node: &YamlNode| {
            let text = text_of(node, field)?;
            let known = valid.iter().copied().find(|word| folded(word) == folded(text));
            known.ok_or_else(|| {
                node.place.error(format!("`{field}` cannot be `{}`; {}", excerpt(text), advice(text, valid)))
            })
        };
        self.items(field).iter().map(word).collect()
    }

    pub(super) fn word(&self, field: &str) -> ReadResult<Option<&'static str>> {
        self.text(field)?;
        Ok(self.words(field)?.pop())
    }
}
