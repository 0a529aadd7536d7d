//! The output of commands: tables and facts as text for people, or one JSON value for programs.
//!
//! Rendering is pure; only [`Output::show`], `print` and `tell` write. Tables are plain columns
//! without borders, both on a terminal and in a pipe, so that they stay short and work with `awk`
//! and `cut`.
//!
//! Invariant: names come from other clients and may contain any character, so all text is escaped
//! here. JSON keeps the true value.

pub(crate) mod log;

use std::fmt::Display;
use std::io::{self, IsTerminal, Write};

use ailurus_base::text::{escaped, escaped_except, escaped_json};
use ailurus_client::error::plain;
use comfy_table::{CellAlignment, Table as Drawn, presets};
use indicatif::{ProgressBar, ProgressStyle};
use serde_json::Value;

use crate::output::activity;
use crate::output::error::CommandError;

/// The output format, chosen with `--format`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, clap::ValueEnum)]
pub(crate) enum OutputFormat {
    /// Tables and sentences for people.
    Table,
    /// One JSON value for programs.
    Json,
}

/// A section of a report for people.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Section {
    /// A sentence on its own line.
    Line(String),
    /// Like [`Section::Line`], but its line breaks are kept. It must not contain unchecked names.
    Lines(String),
    /// A paragraph, wrapped and indented below the previous line.
    Text(String),
    /// Names and values, one pair per line.
    Facts(Vec<(&'static str, String)>),
    /// Columns with headings. A heading that starts with `#` marks a column of numbers, which is
    /// aligned to the right.
    Table { headings: Vec<&'static str>, rows: Vec<Vec<String>> },
}

impl Section {
    pub(crate) fn line(text: impl Into<String>) -> Section {
        Section::Line(text.into())
    }
}

/// The output of reports in the chosen format.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Output {
    format: OutputFormat,
}

impl Output {
    pub(crate) fn new(format: OutputFormat) -> Self {
        Output { format }
    }

    pub(crate) fn is_json(self) -> bool {
        self.format == OutputFormat::Json
    }

    /// Writes the JSON value or the sections, depending on the format.
    pub(crate) fn show(self, json: &Value, sections: &[Section]) -> Result<(), CommandError> {
        let text = match self.format {
            OutputFormat::Json => escaped_json(&format!("{json:#}\n")).into_owned(),
            OutputFormat::Table => render(sections),
        };
        print(text.as_bytes())
    }

    /// Returns whether a person watches standard error.
    pub(crate) fn is_watched(self) -> bool {
        !self.is_json() && io::stderr().is_terminal()
    }

    /// Ends the progress on a terminal with a summary, for a command whose report has none.
    pub(crate) fn conclude(self, summary: &str) {
        if self.is_watched() {
            tell(&summary);
        }
    }

    /// Returns a progress bar on standard error. It is hidden unless standard error is a terminal
    /// and the output is for people.
    pub(crate) fn progress(self, progress: ProgressUnit) -> ProgressBar {
        if !self.is_watched() {
            return ProgressBar::hidden();
        }
        let (bar, template) = match progress {
            ProgressUnit::Steps { total: Some(total), .. } => {
                (ProgressBar::new(total), "{percent}%  {human_pos} of {human_len} {msg}  {eta} left")
            }
            ProgressUnit::Steps { total: None, .. } => (ProgressBar::no_length(), "{human_pos} {msg}"),
            ProgressUnit::Bytes { total: Some(total) } => {
                (ProgressBar::new(total), "{percent}%  {binary_bytes} of {binary_total_bytes}  {eta} left")
            }
            ProgressUnit::Bytes { total: None } => (ProgressBar::no_length(), "{binary_bytes}  {binary_bytes_per_sec}"),
        };
        let style = ProgressStyle::with_template(template).expect("the templates are constants");
        let unit = if let ProgressUnit::Steps { unit, .. } = progress { unit } else { "" };
        activity::yield_to(&bar);
        bar.with_style(style).with_message(unit)
    }
}

/// The unit that a progress bar counts.
#[derive(Clone, Copy, Debug)]
pub(crate) enum ProgressUnit {
    /// Records or other items, with their name.
    Steps { total: Option<u64>, unit: &'static str },
    /// Bytes of the input.
    Bytes { total: Option<u64> },
}

/// Writes to standard output. A closed pipe (`| head`) is not an error: the command still completes
/// its work and reports its own failures.
pub(crate) fn print(bytes: &[u8]) -> Result<(), CommandError> {
    activity::erase();
    let mut out = io::stdout().lock();
    match out.write_all(bytes).and_then(|()| out.flush()) {
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(()),
        Err(error) => Err(CommandError::local(format!("cannot write to standard output: {}", plain(&error)))),
        Ok(()) => Ok(()),
    }
}

/// A message for standard error.
pub(crate) trait StderrMessage: Display {
    /// Whether the line breaks are layout. Otherwise they come from names, and are escaped.
    const HAS_LINES: bool = false;
}

impl StderrMessage for ailurus_broker::StartError {
    const HAS_LINES: bool = true;
}

impl StderrMessage for String {}

impl StderrMessage for &str {}

impl StderrMessage for CommandError {
    const HAS_LINES: bool = true;
}

/// Writes a message to standard error. A failure is ignored, because there is no other place to
/// report it.
pub(crate) fn tell<N: StderrMessage>(notice: &N) {
    let kept: &[char] = if N::HAS_LINES { &['\n'] } else { &[] };
    activity::erase();
    let _ = writeln!(io::stderr(), "{}", escaped_except(&notice.to_string(), kept));
}

/// Writes a report and an empty line to standard error, like [`tell`].
pub(crate) fn tell_report(sections: &[Section]) {
    activity::erase();
    let _ = writeln!(io::stderr(), "{}", render(sections));
}

/// Returns the text of a report. Empty lines separate the sections, except between lines of text.
pub(crate) fn render(sections: &[Section]) -> String {
    let mut out = String::new();
    for (place, section) in sections.iter().enumerate() {
        let before = place.checked_sub(1).map(|before| &sections[before]);
        let is_line = |section: &Section| matches!(section, Section::Line(_) | Section::Lines(_));
        let continues = is_line(section) || matches!(section, Section::Text(_));
        let is_close = before.is_none_or(|before| is_line(before) && continues);
        if !is_close {
            out.push('\n');
        }
        match section {
            Section::Line(line) => out.push_str(&escaped(line)),
            Section::Lines(lines) => out.push_str(&escaped_except(lines, &['\n'])),
            Section::Text(text) => out.push_str(&wrapped(text)),
            Section::Facts(facts) => out.push_str(&render_facts(facts)),
            Section::Table { headings, rows } => out.push_str(&render_table(headings, rows)),
        }
        out.push('\n');
    }
    out
}

/// Maximum width of a paragraph in columns, without its indentation.
const TEXT_COLUMNS: usize = 100;

fn wrapped(text: &str) -> String {
    let mut lines = vec![String::new()];
    for word in text.split_whitespace().map(escaped) {
        let line = lines.last_mut().expect("there is a first line");
        if !line.is_empty() && line.len() + 1 + word.len() > TEXT_COLUMNS {
            lines.push(String::new());
        }
        let line = lines.last_mut().expect("there is a first line");
        line.push_str(if line.is_empty() { "    " } else { " " });
        line.push_str(&word);
    }
    lines.join("\n")
}

fn render_facts(facts: &[(&'static str, String)]) -> String {
    let width = facts.iter().map(|(name, _)| name.len()).max().unwrap_or(0);
    let lines: Vec<String> = facts.iter().map(|(name, value)| format!("{name:width$}  {}", escaped(value))).collect();
    lines.join("\n")
}

fn render_table(headings: &[&'static str], rows: &[Vec<String>]) -> String {
    let mut table = Drawn::new();
    table.load_style(presets::NOTHING);
    table.set_header(headings.iter().map(|heading| heading.trim_start_matches('#')));
    for row in rows {
        assert_eq!(row.len(), headings.len(), "a row has a cell for each heading");
        table.add_row(row.iter().map(|cell| escaped(cell)));
    }
    for (place, heading) in headings.iter().enumerate() {
        let column = table.column_mut(place).expect("there is a column for each heading");
        column.set_padding((0, 2));
        if heading.starts_with('#') {
            column.set_cell_alignment(CellAlignment::Right);
        }
    }
    let text = table.to_string();
    text.lines().map(str::trim_end).collect::<Vec<_>>().join("\n")
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sections() -> Vec<Section> {
        vec![
            Section::line("2 topics"),
            Section::line("on one broker"),
            Section::Facts(vec![("cluster", "abc".into()), ("id", "7".into())]),
            Section::Table {
                headings: vec!["TOPIC", "#PARTITIONS"],
                rows: vec![vec!["orders".into(), "12".into()], vec!["a\u{1b}[31m".into(), "3".into()]],
            },
        ]
    }

    #[test]
    fn tables_have_a_line_for_each_row_and_no_rules() {
        let expected = "\
2 topics
on one broker

cluster  abc
id       7

TOPIC        PARTITIONS
orders               12
a\\u{1b}[31m           3
";
        assert_eq!(render(&sections()), expected);
    }

    #[test]
    fn every_kind_of_section_escapes_its_text() {
        let name = || "a\n\u{9b}\u{202e}".to_owned();
        for (section, expected) in [
            (Section::Line(name()), "a\\n\\u{9b}\\u{202e}\n"),
            (Section::Lines(name()), "a\n\\u{9b}\\u{202e}\n"),
            (Section::Text(name()), "    a \\u{9b}\\u{202e}\n"),
            (Section::Facts(vec![("id", name())]), "id  a\\n\\u{9b}\\u{202e}\n"),
            (Section::Table { headings: vec!["ID"], rows: vec![vec![name()]] }, "ID\na\\n\\u{9b}\\u{202e}\n"),
        ] {
            assert_eq!(render(&[section]), expected);
        }
    }
}
