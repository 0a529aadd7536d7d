//! Reads the files of `apply`, and the secrets and schemas that they name.
//!
//! Invariant: the result is complete, or there is none. A file that cannot be read is an error,
//! because its objects would otherwise count as deleted.
#![allow(clippy::disallowed_methods, reason = "read once, by a command or before the reactor of a broker")]

use std::collections::{BTreeMap, BTreeSet};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use ailurus_client::error::plain;
use ailurus_content::{
    ClusterContent, ContentError, ContentKind, ContentReader, FILE_BYTES_MAX, FilePlace, ManifestSecrets, ReadContent,
    SchemaOrigin, SecretSource, SettingContent,
};
use ailurus_rt as rt;
use ailurus_settings::files::text;
use ailurus_wire::alter_mirror::SourceCredentials;

use super::remarks;
use crate::args::client_options::{ClientProperties, without_line_end};
use crate::args::connection::variable;
use crate::output::error::CommandError;

/// The maximum number of errors that are shown.
pub(super) const ERRORS_MAX: usize = 20;

/// The input of `apply`, as the user has named it.
#[derive(Default)]
pub(crate) struct ContentInput {
    /// Files and folders. `-` is standard input.
    pub(crate) paths: Vec<PathBuf>,
    /// A document, with its name in messages.
    pub(crate) text: Option<(&'static str, String)>,
    /// A folder with a file `NAME/KEY` for each value of a Kubernetes Secret.
    pub(crate) secrets: Option<PathBuf>,
    pub(crate) strimzi_cluster: Option<String>,
    /// The kinds to apply. If empty, all.
    pub(crate) only: Vec<ContentKind>,
}

/// The content of the files, with everything that they refer to.
#[derive(Default)]
pub(crate) struct LoadedContent {
    pub(super) content: ClusterContent,
    /// The settings that Ailurus refuses. Another broker may know them.
    pub(super) doubts: Vec<ContentError>,
    pub(super) notes: Vec<ContentError>,
    /// Warnings about parts of the input that were probably meant otherwise.
    pub(super) remarks: Vec<String>,
    pub(super) empty_files: Vec<String>,
    /// The JSON files in folders that seem to declare objects. They are not read.
    pub(super) skipped_files: Vec<PathBuf>,
    /// The password of each user that has one.
    pub(super) passwords: BTreeMap<String, String>,
    pub(super) secret_settings: BTreeMap<String, String>,
    /// The credentials of each mirror that has some.
    pub(super) credentials: BTreeMap<String, SourceCredentials>,
    /// The text of each schema, in their order.
    pub(super) schema_texts: Vec<String>,
}

/// Returns the errors that are shown for mistakes in files.
pub(super) fn shown(errors: &[ContentError]) -> Vec<CommandError> {
    let rest = errors.len().saturating_sub(ERRORS_MAX);
    let more = (rest > 0).then(|| CommandError::usage(format!("the files have {rest} more errors")));
    errors.iter().take(ERRORS_MAX).map(CommandError::usage).chain(more).collect()
}

fn unreadable(path: &Path, error: &io::Error) -> CommandError {
    CommandError::local(format!("cannot read {}: {}", path.display(), plain(error)))
}

/// Reads a file, which may be a pipe. Of one that is too large, reads one byte above the limit.
fn read(path: &Path) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    let limit = FILE_BYTES_MAX as u64 + 1;
    match path == Path::new("-") {
        true => io::stdin().lock().take(limit).read_to_end(&mut bytes)?,
        false => std::fs::File::open(path)?.take(limit).read_to_end(&mut bytes)?,
    };
    Ok(bytes)
}

/// Replaces a file as a whole, because `--prune` would delete what a part of it lacks. A link, a
/// pipe or a device is written to, and stays what it is.
pub(super) async fn replace(path: &Path, text: &str) -> Result<(), CommandError> {
    let written = match path.symlink_metadata().is_ok_and(|found| !found.is_file()) {
        true => std::fs::write(path, text),
        false => rt::fs::write_durably(path, text.as_bytes()).await,
    };
    written.map_err(|error| CommandError::local(format!("cannot write {}: {}", path.display(), plain(&error))))
}

/// Adds the YAML and JSON files in and below a folder. Hidden names are left out, such as `.git`
/// and the `..data` of a mounted ConfigMap. `seen` has the real paths of the folders so far,
/// because links may repeat them.
fn walk(folder: &Path, seen: &mut BTreeSet<PathBuf>, files: &mut Vec<PathBuf>) -> Result<(), CommandError> {
    let entries = folder.read_dir().and_then(|entries| entries.map(|entry| Ok(entry?.path())).collect());
    let mut entries: Vec<PathBuf> = entries.map_err(|error| unreadable(folder, &error))?;
    entries.sort();
    for path in entries {
        let name = path.file_name().unwrap_or_default().to_string_lossy().to_lowercase();
        if name.starts_with('.') || name.starts_with("kustomization.") {
            continue;
        }
        // A broken link is an error whatever its name is, because it may have led to a folder.
        let real = path.canonicalize().map_err(|error| unreadable(&path, &error))?;
        let is_folder = real.is_dir();
        if is_folder && seen.insert(real) {
            walk(&path, seen, files)?;
        } else if !is_folder && [".yaml", ".yml", ".json"].iter().any(|ending| name.ends_with(ending)) {
            files.push(path);
        }
    }
    Ok(())
}

impl ContentInput {
    /// Reads everything. A failure has at least one error.
    pub(crate) fn load(&self) -> Result<LoadedContent, Vec<CommandError>> {
        let mut reader = ContentReader::for_strimzi_cluster(self.strimzi_cluster.clone());
        let left_out = ContentKind::ALL.into_iter().filter(|kind| !self.only.is_empty() && !self.only.contains(kind));
        left_out.for_each(|kind| reader.leave_out(kind));
        let (files, mut skipped_files) = self.files().map_err(|error| vec![error])?;
        for path in files {
            let name = if path == Path::new("-") { "standard input".into() } else { path.to_string_lossy() };
            reader.add(&name, &read(&path).map_err(|error| vec![unreadable(&path, &error)])?);
        }
        self.text.iter().for_each(|(name, text)| reader.add(name, text.as_bytes()));
        let ReadContent { content, doubts, notes, empty_files, secrets, plain_numbers, .. } =
            reader.finish().map_err(|errors| shown(&errors))?;
        // A JSON file that cannot be read may declare objects.
        skipped_files.retain(|path| read(path).ok().is_none_or(|bytes| ContentReader::recognizes(&bytes)));
        let skipped =
            |path: &PathBuf| format!("{} is skipped: a JSON file is only read if it is named itself", path.display());
        let slips = remarks::on_slips(&content, &plain_numbers).into_iter().take(ERRORS_MAX);
        let remarks = skipped_files.iter().map(skipped).chain(slips).collect();
        let mut loaded =
            LoadedContent { content, doubts, notes, remarks, empty_files, skipped_files, ..LoadedContent::default() };
        let errors = loaded.follow(&SecretReader { folder: self.secrets.as_deref(), among_files: &secrets });
        if errors.is_empty() { Ok(loaded) } else { Err(shown(&errors)) }
    }

    /// Returns the files to read, and the other JSON files in the folders. Each occurs once.
    fn files(&self) -> Result<(Vec<PathBuf>, Vec<PathBuf>), CommandError> {
        // A pipe has no real path. A missing file fails when it is read.
        let real = |path: &PathBuf| path.canonicalize().unwrap_or_else(|_| path.clone());
        let is_json = |path: &PathBuf| path.extension().is_some_and(|ending| ending.eq_ignore_ascii_case("json"));
        let (mut files, mut others) = (Vec::new(), Vec::new());
        for path in &self.paths {
            if !path.is_dir() {
                files.push(path.clone());
                continue;
            }
            let mut found = Vec::new();
            walk(path, &mut BTreeSet::from([real(path)]), &mut found)?;
            let (json, yaml): (Vec<_>, Vec<_>) = found.into_iter().partition(is_json);
            if yaml.is_empty() {
                return Err(CommandError::usage(format!("{} has no file that ends in .yaml or .yml", path.display())));
            }
            files.extend(yaml);
            others.extend(json);
        }
        let mut seen = BTreeSet::new();
        files.retain(|path| seen.insert(real(path)));
        others.retain(|path| seen.insert(real(path)));
        Ok((files, others))
    }
}

/// Returns the path of a file that is named at `place`.
fn beside(place: &FilePlace, path: &str) -> PathBuf {
    Path::new(&*place.file).parent().unwrap_or(Path::new("")).join(path)
}

fn decode(bytes: &[u8]) -> Result<String, String> {
    match bytes.len() > FILE_BYTES_MAX {
        true => Err(format!("it is larger than {} MiB", FILE_BYTES_MAX >> 20)),
        false => text::decode(bytes).map_err(|error| error.to_string()),
    }
}

fn read_text(path: &Path) -> Result<String, String> {
    decode(&read(path).map_err(|error| plain(&error))?)
}

/// The places of Kubernetes Secrets.
struct SecretReader<'a> {
    folder: Option<&'a Path>,
    among_files: &'a ManifestSecrets,
}

impl SecretReader<'_> {
    /// Returns a secret without the end of its last line. `None` if it is optional and missing.
    fn read(&self, source: &SecretSource, place: &FilePlace) -> Result<Option<String>, ContentError> {
        let text = match source {
            SecretSource::File(path) => read_text(&beside(place, path)),
            SecretSource::Variable(name) => variable(name).ok_or("it is not set".to_owned()),
            SecretSource::Kubernetes { name, key, is_optional } => {
                let file = self.folder.map(|folder| folder.join(name).join(key));
                let file = file.filter(|file| !matches!(file.try_exists(), Ok(false)));
                match (file, self.among_files.expose(name, key)) {
                    (Some(file), _) => read_text(&file),
                    (None, Some(bytes)) => decode(bytes),
                    (None, None) if *is_optional => return Ok(None),
                    (None, None) => {
                        Err(format!("it is neither among the files, nor {name}/{key} in a folder of secrets"))
                    }
                }
            }
        };
        match text.as_deref().map(without_line_end) {
            Ok("") => Err(place.error(format!("{source} is empty"))),
            Ok(secret) => Ok(Some(secret.to_owned())),
            Err(why) => Err(place.error(format!("cannot read {source}: {why}"))),
        }
    }
}

impl LoadedContent {
    /// Reads the secrets and the schemas that the content names, and returns the errors.
    fn follow(&mut self, secrets: &SecretReader<'_>) -> Vec<ContentError> {
        let mut errors = Vec::new();
        let mut secret = |source: Option<&SecretSource>, place: &FilePlace| {
            secrets.read(source?, place).unwrap_or_else(|error| {
                errors.push(error);
                None
            })
        };
        for (name, user) in &mut self.content.users {
            match secret(user.value.password.as_ref(), &user.place) {
                Some(password) => _ = self.passwords.insert(name.clone(), password),
                None => user.value.password = None,
            }
        }
        for (name, setting) in &self.content.settings {
            let SettingContent::Hidden(source) = &setting.value else { continue };
            self.secret_settings.extend(secret(Some(source), &setting.place).map(|value| (name.clone(), value)));
        }
        let mirrors = self.content.mirrors.iter();
        let properties: Vec<_> = mirrors
            .filter_map(|(name, it)| Some((name, &it.place, secret(it.value.client_properties.as_ref(), &it.place)?)))
            .collect();
        for (name, place, text) in properties {
            match ClientProperties::of_text("client_properties", text.as_bytes()).and_then(|it| it.for_mirror()) {
                Ok(credentials) => _ = self.credentials.insert(name.clone(), credentials),
                Err(error) => errors.push(place.error(error.sentence())),
            }
        }
        for schema in &self.content.schemas {
            let text = match &schema.value.origin {
                SchemaOrigin::Text(text) => Ok(text.clone()),
                SchemaOrigin::File(path) => read_text(&beside(&schema.place, path))
                    .map_err(|why| schema.place.error(format!("cannot read the file {path}: {why}"))),
            };
            text.map_or_else(|error| errors.push(error), |text| self.schema_texts.push(text));
        }
        errors
    }
}
