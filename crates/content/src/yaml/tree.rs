//! Reads the documents of a file into trees whose nodes know their lines.
//!
//! Aliases share their nodes, and merge keys are resolved here. No scalar gets a type, so `no`,
//! `1e3` and `007` stay the texts that were written.

use std::collections::BTreeMap;
use std::rc::Rc;
use std::sync::Arc;

use ailurus_settings::files::text::{self, NotText};
use saphyr_parser::{Event, Parser, ScalarStyle, ScanError, Tag};

use crate::error::{ContentError, FilePlace};

/// The maximum size of a file in bytes. An export of 500,000 topics fits.
pub const FILE_BYTES_MAX: usize = 64 << 20;
/// The maximum size in bytes of a file's values, if each alias were a copy.
const EXPANDED_BYTES_MAX: usize = 256 << 20;
/// The bytes with which each value counts in addition to its text.
const VALUE_BYTES: usize = 32;
/// The maximum number of lists and mappings around a value.
const DEPTH_MAX: usize = 64;

const MERGE_KEY: &str = "<<";

/// A value with its line.
#[derive(Clone)]
pub(crate) struct YamlNode {
    pub(crate) place: FilePlace,
    pub(crate) value: YamlValue,
    /// The size in bytes if each alias were a copy.
    bytes: usize,
    depth: usize,
}

#[derive(Clone)]
pub(crate) enum YamlValue {
    /// Nothing, `~` or `null`.
    Null,
    Scalar(Rc<str>),
    List(Rc<[YamlNode]>),
    /// The keys are unique.
    Mapping(Rc<[YamlEntry]>),
}

/// A key with its value.
#[derive(Clone)]
pub(crate) struct YamlEntry {
    pub(crate) key: Rc<str>,
    pub(crate) place: FilePlace,
    pub(crate) node: YamlNode,
}

/// A list or a mapping whose end has not been read yet.
struct OpenCollection {
    place: FilePlace,
    anchor: usize,
    is_mapping: bool,
    /// In a mapping, keys and values alternate.
    children: Vec<YamlNode>,
}

#[derive(Default)]
struct TreeBuilder {
    open: Vec<OpenCollection>,
    anchors: BTreeMap<usize, YamlNode>,
    documents: Vec<YamlNode>,
    bytes: usize,
}

/// Returns the documents of a file.
pub(crate) fn parse(file: &str, bytes: &[u8]) -> Result<Vec<YamlNode>, ContentError> {
    let file: Arc<str> = file.into();
    let place = |line| FilePlace { file: file.clone(), line };
    if bytes.len() > FILE_BYTES_MAX {
        return Err(place(1).error(format!("a file has at most {} MiB; split it", FILE_BYTES_MAX >> 20)));
    }
    let line_of = |error| if let NotText::NotUtf8 { line } = error { line } else { 1 };
    let text = text::decode(bytes).map_err(|error| place(line_of(error)).error(error))?;
    let mut builder = TreeBuilder::default();
    for event in Parser::new_from_str(&text) {
        let (event, span) = event.map_err(|error| place(error.marker().line()).error(explain(&error, &text)))?;
        builder.take(event, place(span.start.line()))?;
    }
    Ok(builder.documents)
}

/// Returns the sentence for an error of syntax, with its likely cause.
fn explain(error: &ScanError, text: &str) -> String {
    let line = text.lines().nth(error.marker().line().saturating_sub(1)).unwrap_or_default();
    let indentation = &line[..line.len() - line.trim_start().len()];
    let advice = if indentation.contains('\t') {
        "; indent with spaces, not with tabs"
    } else if !indentation.is_ascii() {
        "; indent with ordinary spaces, not with non-breaking ones"
    } else if text.lines().skip(error.marker().line().saturating_sub(2)).take(2).any(|it| it.contains(":\u{a0}")) {
        "; this line or the one before has a non-breaking space after its colon"
    } else if line.starts_with("```") {
        "; remove the lines with ``` that came from Markdown"
    } else if error.info().contains("anchor") && line.contains('*') {
        "; a text that begins with * needs quotes"
    } else {
        ""
    };
    format!("this is not valid YAML: {}{advice}", error.info())
}

impl TreeBuilder {
    fn take(&mut self, event: Event<'_>, place: FilePlace) -> Result<(), ContentError> {
        let is_mapping = matches!(event, Event::MappingStart(..));
        match event {
            Event::Scalar(text, style, anchor, tag) => {
                check_tag(tag.as_deref(), &place)?;
                let is_key = self.open.last().is_some_and(|it| it.is_mapping && it.children.len().is_multiple_of(2));
                let is_plain = style == ScalarStyle::Plain && !is_key && tag.is_none_or(|tag| tag.suffix != "str");
                let value = match &*text {
                    "" | "~" | "null" | "Null" | "NULL" if is_plain => YamlValue::Null,
                    text => YamlValue::Scalar(text.into()),
                };
                let bytes = self.count(VALUE_BYTES + text.len(), &place)?;
                self.add(YamlNode { place, value, bytes, depth: 0 }, anchor);
            }
            Event::Alias(anchor) => {
                let node = self.anchors.get(&anchor).cloned();
                let node = node.ok_or_else(|| place.error("an alias cannot be a part of its own anchor"))?;
                self.count(node.bytes, &place)?;
                check_depth(self.open.len() + node.depth, &place)?;
                self.add(YamlNode { place, ..node }, 0);
            }
            Event::SequenceStart(anchor, tag) | Event::MappingStart(anchor, tag) => {
                check_tag(tag.as_deref(), &place)?;
                check_depth(self.open.len() + 1, &place)?;
                self.count(VALUE_BYTES, &place)?;
                self.open.push(OpenCollection { place, anchor, is_mapping, children: Vec::new() });
            }
            Event::SequenceEnd | Event::MappingEnd => {
                let OpenCollection { place, anchor, is_mapping, children } =
                    self.open.pop().expect("the parser ends only what it has begun");
                let bytes = VALUE_BYTES + children.iter().map(|child| child.bytes).sum::<usize>();
                let depth = 1 + children.iter().map(|child| child.depth).max().unwrap_or(0);
                let value = if is_mapping { mapping(&children)? } else { YamlValue::List(children.into()) };
                self.add(YamlNode { place, value, bytes, depth }, anchor);
            }
            Event::Nothing | Event::StreamStart | Event::StreamEnd | Event::DocumentStart(_) | Event::DocumentEnd => {}
        }
        Ok(())
    }

    fn count(&mut self, bytes: usize, place: &FilePlace) -> Result<usize, ContentError> {
        self.bytes += bytes;
        if self.bytes > EXPANDED_BYTES_MAX {
            let limit = EXPANDED_BYTES_MAX >> 20;
            return Err(place.error(format!("with its aliases expanded, the file is larger than {limit} MiB")));
        }
        Ok(bytes)
    }

    /// Adds a complete node to its parent. The anchor 0 is none.
    fn add(&mut self, node: YamlNode, anchor: usize) {
        if anchor != 0 {
            self.anchors.insert(anchor, node.clone());
        }
        self.open.last_mut().map_or(&mut self.documents, |parent| &mut parent.children).push(node);
    }
}

fn check_depth(depth: usize, place: &FilePlace) -> Result<(), ContentError> {
    if depth > DEPTH_MAX { Err(place.error(format!("values are nested more than {DEPTH_MAX} deep"))) } else { Ok(()) }
}

/// Refuses the tags of other tools, such as `!vault`, whose values mean something else. The tag is
/// not quoted, because it may be a password without quotes.
fn check_tag(tag: Option<&Tag>, place: &FilePlace) -> Result<(), ContentError> {
    match tag.is_none_or(|tag| tag.is_yaml_core_schema() && tag.suffix != "binary") {
        true => Ok(()),
        false => Err(place.error("tags are not supported; a text that begins with ! needs quotes")),
    }
}

/// Returns the mapping of alternating keys and values. Its own keys override merged ones, and an
/// earlier merged mapping overrides a later one.
fn mapping(children: &[YamlNode]) -> Result<YamlValue, ContentError> {
    let (mut entries, mut lines, mut merged) = (Vec::new(), BTreeMap::new(), Vec::new());
    for [key, node] in children.as_chunks().0 {
        let YamlValue::Scalar(name) = &key.value else {
            return Err(key.place.error("a key must be a text; is this a template that was not rendered?"));
        };
        if &**name == MERGE_KEY {
            merged.extend(node.items());
            continue;
        }
        if let Some(first) = lines.insert(name.clone(), key.place.line) {
            return Err(key.place.error(format!("`{}` is repeated; line {first} has it already", key_excerpt(name))));
        }
        let place = if node.is_null() { &key.place } else { &node.place };
        let node = YamlNode { place: place.clone(), ..node.clone() };
        entries.push(YamlEntry { key: name.clone(), place: key.place.clone(), node });
    }
    for source in merged {
        let YamlValue::Mapping(more) = &source.value else {
            return Err(source.place.error("`<<` takes a mapping, or a list of mappings"));
        };
        entries.extend(more.iter().filter(|it| lines.insert(it.key.clone(), it.place.line).is_none()).cloned());
    }
    Ok(YamlValue::Mapping(entries.into()))
}

/// Returns the part of a key that errors quote. A key like `password:abc` contains its value.
pub(crate) fn key_excerpt(key: &str) -> String {
    key.split([':', '=', ' ']).next().unwrap_or_default().chars().take(120).collect()
}

impl YamlNode {
    pub(crate) fn null(place: &FilePlace) -> YamlNode {
        YamlNode { place: place.clone(), value: YamlValue::Null, bytes: VALUE_BYTES, depth: 0 }
    }

    pub(crate) fn is_null(&self) -> bool {
        matches!(self.value, YamlValue::Null)
    }

    /// Returns the items of a list. Any other value is a list of one, and null is an empty one.
    pub(crate) fn items(&self) -> &[YamlNode] {
        match &self.value {
            YamlValue::Null => &[],
            YamlValue::List(items) => items,
            YamlValue::Scalar(_) | YamlValue::Mapping(_) => std::slice::from_ref(self),
        }
    }

    /// Returns the entries of a mapping. Any other value has none.
    pub(crate) fn entries(&self) -> &[YamlEntry] {
        if let YamlValue::Mapping(entries) = &self.value { entries } else { &[] }
    }

    /// Returns the value of a key.
    pub(crate) fn get(&self, key: &str) -> Option<&YamlNode> {
        self.entries().iter().find(|entry| &*entry.key == key).map(|entry| &entry.node)
    }

    pub(crate) fn scalar(&self) -> Option<&str> {
        if let YamlValue::Scalar(text) = &self.value { Some(text) } else { None }
    }

    /// Returns the scalar at the end of a path of keys.
    pub(crate) fn scalar_at(&self, path: &[&str]) -> Option<&str> {
        path.iter().try_fold(self, |node, key| node.get(key))?.scalar()
    }
}
