//! Reads the small files that options name: properties, certificates, passwords and tokens.

use ailurus_client::error::plain;
use ailurus_security::login::BearerToken;
use ailurus_settings::files::text;

use crate::output::error::CommandError;
use crate::output::report::tell;

pub(super) fn read(file: &str) -> Result<Vec<u8>, CommandError> {
    #[allow(clippy::disallowed_methods, reason = "read once by a command, and the file may be a pipe")]
    let bytes = std::fs::read(file);
    bytes.map_err(|error| CommandError::local(format!("cannot read {file}: {}", plain(&error))))
}

/// Reads a text file as editors save it: in UTF-8 or UTF-16, with any line ends.
pub(crate) fn read_text(file: &str) -> Result<String, CommandError> {
    text::decode(&read(file)?).map_err(|error| CommandError::usage(format!("{file}: {error}")))
}

/// Reads a file that holds a password. The end of the line and blank lines after it are no
/// part of it.
fn read_secret(file: &str) -> Result<String, CommandError> {
    Ok(without_line_end(&read_text(file)?).to_owned())
}

/// Returns a secret without the end of its last line, and without blank lines after it.
pub(crate) fn without_line_end(text: &str) -> &str {
    let end = text.trim_end().len();
    &text[..text[end..].find('\n').map_or(text.len(), |spaces| end + spaces)]
}

/// Reads a file that holds a bearer token.
pub(super) fn read_token(file: &str) -> Result<String, CommandError> {
    token_in(file, &read_text(file)?)
}

/// Like [`read_token`], but an empty file has an empty token, which counts as not given.
pub(super) fn read_optional_token(file: &str) -> Result<String, CommandError> {
    let text = read_text(file)?;
    if text.trim().is_empty() { Ok(String::new()) } else { token_in(file, &text) }
}

/// Extracts the token. A malformed one has the same exit code as one that a broker refuses.
fn token_in(file: &str, text: &str) -> Result<String, CommandError> {
    // The time matters only for the lifetime.
    let token = BearerToken::of_file(text, 0);
    token.map(|token| token.expose().to_owned()).map_err(|why| CommandError::refused(format!("{file} {why}")))
}

/// Returns whether a file can be read more than once.
#[allow(clippy::disallowed_methods, reason = "asked once by a command")]
pub(super) fn is_regular(file: &str) -> bool {
    std::path::Path::new(file).is_file()
}

pub(super) fn read_password(file: &str) -> Result<String, CommandError> {
    read_secret(file).inspect(|password| warn_of_spaces(password))
}

/// Warns about spaces that nobody sees in a file. `echo secret > file` writes one on Windows.
pub(crate) fn warn_of_spaces(password: &str) {
    if password.trim() != password {
        tell(&"warning: the password begins or ends with a space, which is part of it");
    }
}
