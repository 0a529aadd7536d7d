//! Finds several fields of a JSON document in one pass, without building its tree.

use std::collections::BTreeMap;
use std::fmt;

use serde::de::{Deserialize, DeserializeSeed, Deserializer, Error, IgnoredAny, MapAccess, SeqAccess, Visitor};
use serde_json::value::RawValue;

use crate::limits::CONDITIONS_MAX;

/// The JSON text of each wanted field that a document has, by the field's slot.
pub(crate) type FoundFields<'a> = [Option<&'a str>; CONDITIONS_MAX];

/// A step from a JSON value to one of its parts.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum PathStep {
    Member(String),
    Element(usize),
}

/// The paths of the wanted fields, with their common beginnings merged.
#[derive(Clone, Debug, Default)]
pub(crate) struct PathTree {
    /// The slot of the path that ends here.
    slot: Option<usize>,
    /// The slots of the paths that continue.
    slots_below: Vec<usize>,
    children: Vec<(PathStep, PathTree)>,
}

impl PathTree {
    /// Adds a path and returns its slot, which is `unused` unless the path was added before.
    pub(crate) fn insert(&mut self, path: &[PathStep], unused: usize) -> usize {
        let Some((step, rest)) = path.split_first() else { return *self.slot.get_or_insert(unused) };
        let place = self.children.iter().position(|(known, _)| known == step).unwrap_or_else(|| {
            self.children.push((step.clone(), PathTree::default()));
            self.children.len() - 1
        });
        let slot = self.children[place].1.insert(rest, unused);
        self.slots_below.push(slot);
        slot
    }

    /// Returns the wanted fields of `document`. It has none unless all of it is JSON.
    pub(crate) fn find<'a>(&self, document: &'a [u8]) -> FoundFields<'a> {
        let mut found = FoundFields::default();
        let text = str::from_utf8(document).map(|text| text.strip_prefix('\u{feff}').unwrap_or(text));
        if !text.is_ok_and(|text| self.find_below(text, &mut found).is_ok()) {
            found.fill(None);
        }
        found
    }

    fn find_below<'a>(&self, text: &'a str, found: &mut FoundFields<'a>) -> serde_json::Result<()> {
        let mut reader = serde_json::Deserializer::from_str(text);
        reader.deserialize_any(FieldSearch { tree: self, found })?;
        reader.end()
    }

    fn child(&self, is_wanted: impl Fn(&PathStep) -> bool) -> Option<&PathTree> {
        self.children.iter().find(|(step, _)| is_wanted(step)).map(|(_, child)| child)
    }
}

/// Returns the value in `json`, if that is an object with one member.
pub(crate) fn only_member(json: &str) -> Option<&str> {
    json.strip_prefix('{')?;
    let mut members: BTreeMap<String, &RawValue> = serde_json::from_str(json).ok()?;
    members.pop_first().filter(|_| members.is_empty()).map(|(_, value)| value.get())
}

/// The search in one JSON value. It recurses only along the paths, and `serde_json` skips all other
/// parts in a loop.
struct FieldSearch<'s, 'a> {
    tree: &'s PathTree,
    found: &'s mut FoundFields<'a>,
}

impl<'a> DeserializeSeed<'a> for FieldSearch<'_, 'a> {
    type Value = ();

    fn deserialize<D: Deserializer<'a>>(self, reader: D) -> Result<(), D::Error> {
        // Of members with the same name, only the last one counts.
        self.tree.slots_below.iter().for_each(|slot| self.found[*slot] = None);
        let Some(slot) = self.tree.slot else { return reader.deserialize_any(self) };
        let text = <&RawValue>::deserialize(reader)?.get();
        self.found[slot] = Some(text);
        if self.tree.children.is_empty() {
            return Ok(());
        }
        self.tree.find_below(text, self.found).map_err(D::Error::custom)
    }
}

impl<'a> Visitor<'a> for FieldSearch<'_, 'a> {
    type Value = ();

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("a JSON value")
    }

    fn visit_map<A: MapAccess<'a>>(self, mut members: A) -> Result<(), A::Error> {
        while let Some(child) = members.next_key_seed(MemberLookup(self.tree))? {
            match child {
                Some(tree) => members.next_value_seed(FieldSearch { tree, found: self.found })?,
                None => members.next_value::<IgnoredAny>().map(drop)?,
            }
        }
        Ok(())
    }

    fn visit_seq<A: SeqAccess<'a>>(self, mut elements: A) -> Result<(), A::Error> {
        for index in 0.. {
            let element = match self.tree.child(|step| *step == PathStep::Element(index)) {
                Some(tree) => elements.next_element_seed(FieldSearch { tree, found: self.found })?,
                None => elements.next_element::<IgnoredAny>()?.map(drop),
            };
            if element.is_none() {
                break;
            }
        }
        Ok(())
    }

    // The other values have no fields.

    fn visit_unit<E>(self) -> Result<(), E> {
        Ok(())
    }

    fn visit_bool<E>(self, _: bool) -> Result<(), E> {
        Ok(())
    }

    fn visit_i64<E>(self, _: i64) -> Result<(), E> {
        Ok(())
    }

    fn visit_u64<E>(self, _: u64) -> Result<(), E> {
        Ok(())
    }

    fn visit_f64<E>(self, _: f64) -> Result<(), E> {
        Ok(())
    }

    fn visit_str<E>(self, _: &str) -> Result<(), E> {
        Ok(())
    }
}

/// Reads the name of a member, and returns the paths that continue with it.
struct MemberLookup<'s>(&'s PathTree);

impl<'a, 's> DeserializeSeed<'a> for MemberLookup<'s> {
    type Value = Option<&'s PathTree>;

    fn deserialize<D: Deserializer<'a>>(self, reader: D) -> Result<Self::Value, D::Error> {
        reader.deserialize_str(self)
    }
}

impl<'s> Visitor<'_> for MemberLookup<'s> {
    type Value = Option<&'s PathTree>;

    fn expecting(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("the name of a member")
    }

    fn visit_str<E>(self, name: &str) -> Result<Self::Value, E> {
        Ok(self.0.child(|step| matches!(step, PathStep::Member(wanted) if wanted == name)))
    }
}
