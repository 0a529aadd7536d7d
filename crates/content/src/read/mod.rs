//! Reads files into the content that they declare together.
//!
//! [`fields`] lists the fields, and `object` checks a mapping against them. `own` and `strimzi`
//! read the two formats into `collected`.

mod collected;
pub(crate) mod fields;
mod object;
pub(crate) mod own;
mod strimzi;

pub use self::collected::{ManifestSecrets, ReadContent};
use self::strimzi::StrimziCluster;
use crate::error::ContentError;
use crate::model::ContentKind;
use crate::yaml::tree::{self, YamlNode};

/// The reader of a set of files.
#[derive(Default)]
pub struct ContentReader {
    read: ReadContent,
    errors: Vec<ContentError>,
    cluster: StrimziCluster,
}

impl ContentReader {
    /// Returns a reader that skips Strimzi's resources unless they are for this cluster.
    pub fn for_strimzi_cluster(name: Option<String>) -> ContentReader {
        let mut reader = ContentReader::default();
        reader.cluster.chosen = name;
        reader
    }

    /// Leaves a kind out of the result. Call it before the first file is added.
    pub fn leave_out(&mut self, kind: ContentKind) {
        self.read.left_out.push(kind);
    }

    /// Returns whether a JSON file seems to declare objects, unlike a schema or other data.
    pub fn recognizes(json: &[u8]) -> bool {
        let words = || fields::DOCUMENT.iter().map(|row| row.name).chain(["apiVersion"]);
        let declares = |document: &YamlNode| words().any(|word| document.get(word).is_some());
        match tree::parse("", json) {
            Ok(documents) => documents.iter().any(declares),
            Err(_) => words().any(|word| String::from_utf8_lossy(json).contains(&format!("\"{word}\""))),
        }
    }

    /// Reads the documents of one file.
    pub fn add(&mut self, file: &str, bytes: &[u8]) {
        let mut documents = match tree::parse(file, bytes) {
            Ok(documents) => documents,
            Err(error) => return self.errors.push(error),
        };
        documents.retain(|document| !document.is_null());
        if documents.is_empty() {
            self.read.empty_files.push(file.to_owned());
        }
        for document in &documents {
            self.errors.extend(match strimzi::is_resource(document) {
                true => strimzi::read(&mut self.read, &mut self.cluster, document),
                false => own::read(&mut self.read, document),
            });
        }
    }

    /// Returns the content of all files.
    ///
    /// # Errors
    /// The first error of each entry, and the doubts.
    pub fn finish(mut self) -> Result<ReadContent, Vec<ContentError>> {
        if self.errors.is_empty() {
            self.errors.extend(self.cluster.wrong_choice());
        }
        if self.errors.is_empty() {
            self.read.left_out.iter().for_each(|kind| self.read.content.leave_out(*kind));
            return Ok(self.read);
        }
        self.errors.append(&mut self.read.doubts);
        self.errors.sort_by(|a, b| (&a.place.file, a.place.line).cmp(&(&b.place.file, b.place.line)));
        self.errors.dedup();
        Err(self.errors)
    }
}
