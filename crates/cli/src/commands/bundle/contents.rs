//! The parts of a bundle, and the list of those that failed.

use serde_json::{Value, json};

use super::redact::Redactor;
use crate::output::error::CommandError;

/// Maximum length of the part of a file's name that comes from outside.
const FILE_NAME_CHARS_MAX: usize = 60;

/// Names, each with a text.
pub(super) type NamedTexts = Vec<(String, String)>;

/// The files of a bundle. Everything that is added loses its secrets.
pub(super) struct BundleContents {
    redactor: Redactor,
    parts: NamedTexts,
    /// The parts that are missing or incomplete, each with the reason.
    failures: NamedTexts,
}

impl BundleContents {
    pub(super) fn new(redactor: Redactor) -> BundleContents {
        BundleContents { redactor, parts: Vec::new(), failures: Vec::new() }
    }

    pub(super) fn add_json(&mut self, name: &str, value: Result<Value, CommandError>) {
        let text = value.map(|mut value| {
            self.redactor.json(&mut value);
            ailurus_base::text::escaped_json(&format!("{value:#}\n")).into_owned()
        });
        self.add(name, text);
    }

    /// Adds text whose names must stay, although they may contain a word like `token`.
    pub(super) fn add_metrics(&mut self, name: &str, text: Result<String, CommandError>) {
        self.add(name, text.map(|text| self.redactor.metrics(&text)));
    }

    /// Adds a log, which comes with a remark if it is incomplete.
    pub(super) fn add_log(&mut self, name: &str, log: Result<(String, Option<String>), CommandError>) {
        if let Ok((_, Some(remark))) = &log {
            self.fail(name, remark);
        }
        self.add(name, log.map(|(text, _)| self.redactor.log(&text)));
    }

    /// Notes that a part is missing or incomplete.
    pub(super) fn fail(&mut self, name: &str, why: &str) {
        self.failures.push((name.to_owned(), self.redactor.text(why)));
    }

    /// Returns the files, of which the first is the manifest with `about`, and the failures.
    pub(super) fn finish(mut self, mut about: Value) -> (NamedTexts, NamedTexts) {
        about["parts"] = self.parts.iter().map(|(name, _)| json!(name)).collect();
        about["failed"] = failures_value(&self.failures);
        self.add_json("manifest.json", Ok(about));
        self.parts.rotate_right(1);
        (self.parts, self.failures)
    }

    fn add(&mut self, name: &str, text: Result<String, CommandError>) {
        match text {
            Ok(text) => self.parts.push((name.to_owned(), text)),
            Err(error) => self.fail(name, error.sentence()),
        }
    }
}

pub(super) fn failures_value(failures: &NamedTexts) -> Value {
    failures.iter().map(|(part, why)| json!({ "part": part, "error": why })).collect()
}

/// Returns a text in a form that every system accepts in the name of a file.
pub(super) fn file_name(text: &str) -> String {
    let safe = |c: char| if c.is_ascii_alphanumeric() || matches!(c, '.' | '-') { c } else { '_' };
    text.chars().take(FILE_NAME_CHARS_MAX).map(safe).collect()
}
