//! The syntax of `krb5.conf`, with the files and folders that it includes.
//!
//! Errors name a line by its number, because a wrong path may lead to a file with secrets.

use super::config::Krb5Config;

/// Maximum number of included files and folders. A file that includes itself reaches it.
const INCLUDES_MAX: usize = 1000;
/// Maximum number of nested sections. Kerberos uses three.
const DEPTH_MAX: usize = 16;

/// A reader that asks its driver for each included file and folder.
#[derive(Default)]
pub struct Krb5ConfigReader {
    config: Krb5Config,
    /// The lines that are not applied yet. The next one is last.
    pending: Vec<Krb5Line>,
    includes: usize,
}

/// A path that the driver must read.
#[derive(Debug, PartialEq, Eq)]
pub enum Krb5Include {
    /// A path for [`Krb5ConfigReader::add_file`].
    File(String),
    /// A path for [`Krb5ConfigReader::add_folder`].
    Folder(String),
}

enum Krb5Line {
    Relation(Vec<String>, String),
    Include(Krb5Include),
}

impl Krb5ConfigReader {
    /// Takes the content of a file.
    ///
    /// # Errors
    /// A sentence for users.
    pub fn add_file(&mut self, path: &str, bytes: &[u8]) -> Result<(), String> {
        let (text, mut parser) = (String::from_utf8_lossy(bytes), Krb5FileParser::default());
        for (index, line) in text.trim_start_matches('\u{feff}').lines().enumerate() {
            parser.add(line.trim()).map_err(|why| format!("line {} of {} {why}", index + 1, path.escape_debug()))?;
        }
        self.pending.extend(parser.lines.into_iter().rev());
        Ok(())
    }

    /// Takes the names of the files in a folder. Backups of editors and packages are left out.
    pub fn add_folder(&mut self, path: &str, mut names: Vec<String>) {
        let is_plain = |name: &str| name.bytes().all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
        names.retain(|name| is_plain(name) || (name.ends_with(".conf") && !name.starts_with('.')));
        names.sort();
        let paths = names.iter().rev().map(|name| format!("{}/{name}", path.trim_end_matches('/')));
        self.pending.extend(paths.map(|path| Krb5Line::Include(Krb5Include::File(path))));
    }

    /// Applies the lines up to the next include, and returns that include.
    ///
    /// # Errors
    /// A sentence for users.
    pub fn next_include(&mut self) -> Result<Option<Krb5Include>, String> {
        while let Some(line) = self.pending.pop() {
            match line {
                Krb5Line::Relation(path, value) => self.config.relations.push((path, value)),
                Krb5Line::Include(_) if self.includes == INCLUDES_MAX => {
                    return Err(format!("krb5.conf includes itself, or more than {INCLUDES_MAX} files"));
                }
                Krb5Line::Include(include) => {
                    self.includes += 1;
                    return Ok(Some(include));
                }
            }
        }
        Ok(None)
    }

    /// Returns the configuration, after [`Self::next_include`] has returned `None`.
    pub fn finish(self) -> Krb5Config {
        assert!(self.pending.is_empty(), "krb5.conf was not read to its end");
        self.config
    }
}

#[derive(Default)]
struct Krb5FileParser {
    lines: Vec<Krb5Line>,
    /// The open section and its open subsections.
    open: Vec<String>,
}

impl Krb5FileParser {
    fn add(&mut self, line: &str) -> Result<(), &'static str> {
        if let Some(include) = include(line) {
            self.lines.push(Krb5Line::Include(include));
            return Ok(());
        }
        match line.chars().next() {
            None | Some('#' | ';') => {}
            Some('[') => self.open = vec![line[1..].split_once(']').ok_or("lacks a `]`")?.0.trim().to_owned()],
            // MIT ignores all text before the first section.
            _ if self.open.is_empty() => {}
            Some('}') if self.open.len() > 1 => _ = self.open.pop(),
            Some('}') => return Err("has a `}` without a `{`"),
            Some('{') => self.open_subsection()?,
            _ => self.add_relation(line)?,
        }
        Ok(())
    }

    fn add_relation(&mut self, line: &str) -> Result<(), &'static str> {
        let (name, value) = line.split_once('=').ok_or("must have the form NAME = VALUE")?;
        let path = [&self.open[..], &[name.trim().trim_end_matches('*').to_owned()]].concat();
        match unquoted(value.trim()) {
            "{" => {
                self.lines.push(Krb5Line::Relation(path, String::new()));
                self.open_subsection()
            }
            value => {
                self.lines.push(Krb5Line::Relation(path, value.to_owned()));
                Ok(())
            }
        }
    }

    /// Turns the last relation, which has no value, into a subsection.
    fn open_subsection(&mut self) -> Result<(), &'static str> {
        self.open = match self.lines.pop() {
            Some(Krb5Line::Relation(path, _)) if path.len() > DEPTH_MAX => return Err("is nested too deeply"),
            Some(Krb5Line::Relation(path, value)) if value.is_empty() => path,
            _ => return Err("has a `{` without a name"),
        };
        Ok(())
    }
}

fn include(line: &str) -> Option<Krb5Include> {
    match line.split_once([' ', '\t'])? {
        ("include", path) => Some(Krb5Include::File(path.trim().to_owned())),
        ("includedir", path) => Some(Krb5Include::Folder(path.trim().to_owned())),
        _ => None,
    }
}

/// Returns a value without its quotes, and without a comment after it.
fn unquoted(value: &str) -> &str {
    if let Some((quoted, _)) = value.strip_prefix('"').and_then(|rest| rest.split_once('"')) {
        return quoted;
    }
    let mut before_marks = value.match_indices(['#', ';']).map(|(mark, _)| &value[..mark]);
    before_marks.find(|before| before.ends_with([' ', '\t'])).unwrap_or(value).trim_end()
}
