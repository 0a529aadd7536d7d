//! Removes secrets from the parts of a bundle. Nothing here does I/O.
//!
//! All text loses the secrets that the command knows, and whatever has the form of a secret: keys
//! in PEM, JAAS entries, JSON Web Tokens, and the credentials and queries of URLs. Logs and the
//! values of settings also lose the rest of a line after a word like `password`.

use ailurus_base::text::escaped_except;
use serde_json::Value;

const HIDDEN: &str = "[hidden]";

/// A known secret that is shorter would be found in ordinary words and numbers.
const SECRET_BYTES_MIN: usize = 4;

/// A known secret that is shorter is replaced only as a whole word. To hide a part of a familiar
/// word would reveal the secret.
const INNER_SECRET_BYTES_MIN: usize = 12;

/// In a log, a run of this many characters of Base64 is taken for a key.
const KEY_CHARS_MIN: usize = 40;

/// Parts of the names of secrets, in lower case.
const SECRET_WORDS: [&str; 9] =
    ["password", "passwd", "passphrase", "secret", "token", "jaas", "credential", "apikey", "privatekey"];

/// Parts of the names of values that have lines of the form `NAME=PASSWORD`, in lower case.
const USER_LISTS: [&str; 2] = ["bootstrap.users", "bootstrap_users"];

/// Further text, in lower case, after which a line of a log may have a secret.
const LOG_MARKERS: [&str; 14] = [
    "bearer ",
    "basic ",
    "authorization:",
    "authorization=",
    "authorization\"",
    "cookie",
    "user_",
    "pwd",
    "pass=",
    "key=",
    "key =",
    "key:",
    "key\"",
    "scram-sha-",
];

/// The last words of names that describe a secret, and do not hold one.
const HARMLESS_ENDS: [&str; 12] = [
    "ms",
    "seconds",
    "bytes",
    "location",
    "file",
    "enable",
    "type",
    "class",
    "url",
    "algorithm",
    "iterations",
    "length",
];

/// Returns whether a broker or the client of its object store may read this environment variable.
pub(super) fn is_read_by_broker(name: &str) -> bool {
    ["AILURUS_", "KAFKA_", "AWS_", "AZURE_", "GOOGLE_"].iter().any(|prefix| name.starts_with(prefix))
}

/// Returns whether a setting or a variable with this name may hold a secret.
fn is_secret_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    let last = name.rsplit(['.', '_', '-']).next().unwrap_or_default();
    let is_of_file = name == "ailurus_tls_key";
    let has_word = SECRET_WORDS.iter().chain(&USER_LISTS).any(|word| name.contains(word))
        || ["key", "keys", "pass"].contains(&last)
        // The content may include Kubernetes Secrets.
        || name == "ailurus_apply_text"
        || ["_key_base64", "otlp.headers", "otlp_headers"].iter().any(|end| name.ends_with(end));
    has_word && !is_of_file && !HARMLESS_ENDS.contains(&last)
}

/// Returns the secrets in a setting or a variable: its value, and each password if it is a list.
pub(super) fn secrets_in(name: &str, value: &str) -> Vec<String> {
    if !is_secret_name(name) {
        return Vec::new();
    }
    let mut secrets = vec![value];
    if names_user_list(name) {
        secrets.extend(value.lines().filter_map(|line| Some(line.split_once('=')?.1)));
    } else if name.to_ascii_lowercase().ends_with("headers") {
        secrets.extend(value.split(',').filter_map(|header| Some(header.split_once('=')?.1.trim())));
    } else if name.ends_with("_PASSWORDS") || name == "KAFKA_BROKER_PASSWORD" {
        secrets.extend(value.split([',', ';']).flat_map(str::split_whitespace));
    }
    secrets.into_iter().map(str::to_owned).collect()
}

fn names_user_list(text: &str) -> bool {
    let lower = text.to_ascii_lowercase();
    USER_LISTS.iter().any(|name| lower.contains(name))
}

/// Returns the value of a setting, for brokers that do not know all their secrets as such.
pub(super) fn setting(name: &str, value: &str) -> String {
    let has_assignment = marker_end(value).is_some_and(|end| value[end.saturating_sub(1)..].contains('='));
    if !value.is_empty() && is_secret_name(name) || has_assignment { HIDDEN.to_owned() } else { value.to_owned() }
}

/// The filter for the parts of one bundle.
pub(super) struct Redactor {
    /// The known secrets, the longest first, because one may contain another.
    secrets: Vec<String>,
}

impl Redactor {
    pub(super) fn new(secrets: Vec<String>) -> Redactor {
        let lines = secrets.iter().flat_map(|secret| secret.lines()).map(str::trim);
        let lines = lines.filter(|line| line.len() >= SECRET_BYTES_MIN && !line.starts_with("-----"));
        let mut secrets: Vec<String> = lines.map(str::to_owned).collect();
        secrets.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
        Redactor { secrets }
    }

    /// Filters all strings in a value, except the names of settings and parts.
    pub(super) fn json(&self, value: &mut Value) {
        match value {
            Value::String(text) => *text = self.text(text),
            Value::Array(items) => items.iter_mut().for_each(|item| self.json(item)),
            Value::Object(fields) => {
                let is_setting = fields.contains_key("sensitive");
                let is_name = |key: &str| matches!(key, "part" | "parts") || is_setting && key == "name";
                fields.iter_mut().filter(|(key, _)| !is_name(key)).for_each(|(_, field)| self.json(field));
            }
            _ => {}
        }
    }

    /// Filters a text as a whole.
    pub(super) fn text(&self, text: &str) -> String {
        let mut text = text.to_owned();
        for secret in &self.secrets {
            if text.contains(secret) {
                text = without_secret(&text, secret);
            }
        }
        if let Some(start) =
            ["PRIVATE KEY", "LoginModule"].iter().filter_map(|it| Some(text.find(it)? + it.len())).min()
        {
            text = format!("{} {HIDDEN}", &text[..start]);
        }
        if text.contains("eyJ") {
            let is_of_token = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
            text = hide_runs(&text, is_of_token, |run| run.split_once("eyJ").is_some_and(|(_, it)| it.contains('.')));
        }
        if text.contains("://") {
            text = text.split_inclusive(char::is_whitespace).map(without_url_secrets).collect();
        }
        text
    }

    /// Filters each line of metrics by itself, after the name of its metric.
    pub(super) fn metrics(&self, text: &str) -> String {
        let filtered = |line: &str| {
            let (name, rest) = line.split_at(metric_name_end(line));
            format!("{name}{}\n", escaped_except(&self.text(rest), &['\t']))
        };
        text.lines().map(filtered).collect()
    }

    /// Filters a log. A secret may continue over several lines.
    pub(super) fn log(&self, log: &str) -> String {
        let (mut out, mut open) = (String::with_capacity(log.len()), Continuation::None);
        for line in log.lines().map(console::strip_ansi_codes) {
            let is_continued = open.covers(&line);
            let shown = if is_continued { HIDDEN.to_owned() } else { self.log_line(&line) };
            open = open.after(&line, is_continued, shown.contains(HIDDEN));
            out.push_str(&escaped_except(&shown, &['\t']));
            out.push('\n');
        }
        out
    }

    fn log_line(&self, line: &str) -> String {
        let filtered = self.text(line);
        let line = match marker_end(line) {
            Some(end) if !line[end..].trim().is_empty() => {
                // The marker may be a part of a secret, so only what both filters keep is kept.
                let same = line[..end].chars().zip(filtered.chars()).take_while(|(one, other)| one == other);
                format!("{} {HIDDEN}", same.map(|(kept, _)| kept).collect::<String>().trim_end())
            }
            _ => filtered,
        };
        let has = |run: &str, class: fn(&u8) -> bool| run.as_bytes().iter().any(class);
        hide_runs(&line, is_base64, |run| {
            run.len() >= KEY_CHARS_MIN && has(run, u8::is_ascii_uppercase) && has(run, u8::is_ascii_lowercase)
        })
    }
}

/// What the previous line of a log has left open.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Continuation {
    None,
    /// The line ended before the value, or with a backslash.
    NextLine,
    /// A secret may go on in lines that are indented or consist of Base64.
    Wrapped,
    /// A list of users may go on in lines of the form `NAME=PASSWORD`.
    Users,
    /// A JAAS entry, up to its semicolon.
    Jaas,
    /// A private key, up to its last line.
    Pem,
}

impl Continuation {
    /// Returns whether `line` belongs to the secret.
    fn covers(self, line: &str) -> bool {
        match self {
            Continuation::None => false,
            Continuation::NextLine | Continuation::Pem => true,
            Continuation::Wrapped => line.starts_with([' ', '\t']) || !line.is_empty() && line.chars().all(is_base64),
            Continuation::Users => {
                let is_user = |name: &str| !name.trim().contains([' ', '{']);
                let is_entry = line.split_once('=').is_some_and(|(name, _)| is_user(name));
                is_entry || line.is_empty() || Continuation::Wrapped.covers(line)
            }
            // A stack trace names a login module too, and has no semicolon.
            Continuation::Jaas => line.contains(['=', ';']) || Continuation::Wrapped.covers(line),
        }
    }

    fn after(self, line: &str, is_continued: bool, has_hidden: bool) -> Continuation {
        let (line, was) = (line.trim_end(), if is_continued { self } else { Continuation::None });
        let is_flag = |word: &str| ["required", "requisite", "sufficient", "optional"].contains(&word);
        let begins_jaas = line.contains("LoginModule") && line.split_whitespace().any(is_flag);
        let begins_pem = line.contains("-----BEGIN") && line.contains("PRIVATE KEY");
        let is_unfinished = line.ends_with(['=', ':', '|', '>']) && marker_end(line).is_some();
        if (begins_pem || was == Continuation::Pem) && !line.contains("-----END") {
            Continuation::Pem
        } else if (begins_jaas || was == Continuation::Jaas) && !line.ends_with(';') {
            Continuation::Jaas
        } else if (names_user_list(line) || was == Continuation::Users) && !line.ends_with('\\') {
            Continuation::Users
        } else if has_hidden && line.ends_with('\\') || is_unfinished {
            Continuation::NextLine
        } else if has_hidden {
            Continuation::Wrapped
        } else {
            Continuation::None
        }
    }
}

fn is_base64(c: char) -> bool {
    c.is_ascii_alphanumeric() || matches!(c, '+' | '/' | '=')
}

/// Returns the place after the first word of a line that announces a secret.
fn marker_end(line: &str) -> Option<usize> {
    let lower = line.to_ascii_lowercase();
    let found = SECRET_WORDS.iter().chain(&USER_LISTS).chain(&LOG_MARKERS).filter(|marker| lower.contains(**marker));
    found.filter_map(|marker| Some(lower.find(marker)? + marker.len())).min()
}

/// Returns the place after the name of the metric in a line, or 0 if the line has none.
fn metric_name_end(line: &str) -> usize {
    let named = ["# HELP ", "# TYPE "].iter().find_map(|start| line.strip_prefix(start)).unwrap_or(line);
    let rest = named.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | ':'));
    if rest.starts_with([' ', '{']) { line.len() - rest.len() } else { 0 }
}

/// Replaces a known secret; a short one only where it is no part of a longer word.
fn without_secret(text: &str, secret: &str) -> String {
    let is_of_word = |c: char| c.is_ascii_alphanumeric() || matches!(c, '_' | '.' | '-');
    let (mut out, mut copied) = (String::with_capacity(text.len()), 0);
    for (start, _) in text.match_indices(secret) {
        let end = start + secret.len();
        let is_inner = text[..start].ends_with(is_of_word) || text[end..].starts_with(is_of_word);
        if !is_inner || secret.len() >= INNER_SECRET_BYTES_MIN {
            out.extend([&text[copied..start], HIDDEN]);
            copied = end;
        }
    }
    out + &text[copied..]
}

/// Replaces each longest run of `belongs` for which `is_secret` holds.
fn hide_runs(text: &str, belongs: impl Fn(char) -> bool, is_secret: impl Fn(&str) -> bool) -> String {
    let mut out = String::with_capacity(text.len());
    for piece in text.split_inclusive(|c| !belongs(c)) {
        let run = piece.trim_end_matches(|c| !belongs(c));
        out.push_str(if is_secret(run) { HIDDEN } else { run });
        out.push_str(&piece[run.len()..]);
    }
    out
}

/// Removes the credentials and the query from a word that has a URL.
fn without_url_secrets(word: &str) -> String {
    let Some((scheme, rest)) = word.split_once("://") else { return word.to_owned() };
    let (rest, space) = rest.split_at(rest.trim_end().len());
    let (place, query) = rest.split_once('?').map_or((rest, None), |(place, query)| (place, Some(query)));
    // The question mark may be a part of a password.
    if place.contains(':') && query.is_some_and(|query| query.contains('@')) {
        return format!("{scheme}://{HIDDEN}{space}");
    }
    let place = place.rsplit_once('@').map_or(place.to_owned(), |(_, host)| format!("{HIDDEN}@{host}"));
    let query = query.map(|_| format!("?{HIDDEN}")).unwrap_or_default();
    format!("{scheme}://{place}{query}{space}")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_log_loses_its_secrets_and_keeps_its_other_lines() {
        let redactor = Redactor::new(vec!["known-XYZZY".to_owned(), "XYZZY-secret-1".to_owned(), "1".to_owned()]);
        for secret in [
            "login with known-XYZZY failed",
            "login with XYZZY-secret-1 at https://ann:XYZZYtoken1@idp",
            "ssl.key.password = XYZZY",
            "KAFKA_SSL_KEYSTORE_PASSWORD=XYZZY and more",
            "{\"client_secret\": \"XYZZY\"}",
            "password:\nXYZZY",
            "password=a\\\nXYZZY",
            "pass\u{1b}[0mword=XYZZY",
            "Authorization: Basic XYZZY",
            "GET https://ann:XYZZY@idp/keys and https://idp/keys?code=XYZZY failed",
            "GET https://idp/keys?user=a@b.com&sig=XYZZY failed",
            "GET https://ann:XYZZY?XYZZY@idp/keys?sig=XYZZY failed",
            "sasl.bootstrap.users = ann=XYZZY\nbob=XYZZY!\n\nc.d=a XYZZY",
            "AILURUS_SASL_BOOTSTRAP_USERS=ann=XYZZY\nbob=XYZZY-",
            "saw eyJhbGciOiJub25lIn0.XYZZY.XYZZY",
            "a.PlainLoginModule required\nann=\"XYZZY\"\nbob=\"XYZZY\";",
            "--add-scram SCRAM-SHA-512=[name=a,salt=XYZZY]",
            "-----BEGIN EC PRIVATE KEY-----\nProc-Type: XYZZY\n\nXYZZY\n-----END EC PRIVATE KEY-----",
            "-----BEGIN PRIVATE KEY-----\\nXYZZY\\n-----END PRIVATE KEY-----",
            "MIGHAgEAMBMGByqGSM49AgEGCCqGSM49AwEHBG0wawIBAQQgXYZZY\nXYZZY==",
        ] {
            let log = redactor.log(&format!("INFO shard 1 started\n{secret}\nWARN shard 1 is slow\n"));
            assert!(!log.contains("XYZZY"), "{log}");
            assert!(log.starts_with("INFO shard 1 started\n") && log.ends_with("\nWARN shard 1 is slow\n"), "{log}");
        }
    }

    #[test]
    fn only_settings_that_may_be_secret_are_hidden() {
        for (name, value, is_hidden) in [
            ("plugin.api.key", "x", true),
            ("listener.name.a.plain.sasl.jaas.config", "x", true),
            ("plugin.options", "user=a,password=b", true),
            ("delegation.token.max.lifetime.ms", "5", false),
            ("ssl.keystore.location", "/run/secrets/a.pem", false),
            ("sasl.enabled.mechanisms", "SCRAM-SHA-512,PLAIN", false),
        ] {
            assert_eq!(setting(name, value), if is_hidden { HIDDEN } else { value }, "{name}");
        }
    }

    #[test]
    fn names_and_longer_words_do_not_reveal_a_secret() {
        let redactor = Redactor::new(["admin", "uptime", "replica.fetch"].map(str::to_owned).to_vec());
        assert_eq!(redactor.text("admin.listener x-admin (admin) admin"), "admin.listener x-admin ([hidden]) [hidden]");
        assert_eq!(redactor.text("xreplica.fetchx"), "x[hidden]x");
        let metrics = redactor.metrics("# TYPE uptime gauge\nuptime{user=\"admin\"} 1");
        assert_eq!(metrics, "# TYPE uptime gauge\nuptime{user=\"[hidden]\"} 1\n");
        let with = |value: &str| {
            let setting = serde_json::json!({ "name": "replica.fetch.max.bytes", "value": value, "sensitive": false });
            serde_json::json!([setting, { "parts": ["logs/admin"], "part": "logs/admin", "name": value }])
        };
        let mut value = with("admin");
        redactor.json(&mut value);
        assert_eq!(value, with(HIDDEN));
    }

    #[test]
    fn the_credentials_of_object_stores_are_known() {
        for (name, is_secret) in [
            ("AWS_SECRET_ACCESS_KEY", true),
            ("AWS_SESSION_TOKEN", true),
            ("AWS_SSE_CUSTOMER_KEY_BASE64", true),
            ("AZURE_STORAGE_ACCOUNT_KEY", true),
            ("AZURE_STORAGE_SAS_TOKEN", true),
            ("AZURE_CLIENT_SECRET", true),
            ("GOOGLE_SERVICE_ACCOUNT_KEY", true),
            ("AWS_REGION", false),
            ("AWS_WEB_IDENTITY_TOKEN_FILE", false),
        ] {
            assert!(is_read_by_broker(name), "{name}");
            assert_eq!(secrets_in(name, "value").len(), usize::from(is_secret), "{name}");
        }
    }

    #[test]
    fn each_password_of_a_list_is_known() {
        for (name, value) in [
            ("AILURUS_SASL_BOOTSTRAP_USERS", "ann=first\r\nbob=sec=ond"),
            ("KAFKA_CLIENT_PASSWORDS", "other;first, sec=ond"),
            ("AILURUS_SLOW_REQUEST_OTLP_HEADERS", "a=first, b=sec=ond"),
        ] {
            assert_eq!(Redactor::new(secrets_in(name, value)).text("ann first sec=ond"), "ann [hidden] [hidden]");
        }
        assert!(secrets_in("AILURUS_SASL_BOOTSTRAP_USERS_FILE", "/users").is_empty());
    }
}
