//! The URL of a store. Errors repeat no part of it, because any part may be a misplaced secret.

use std::path::PathBuf;
use std::str::FromStr;

use url::Url;

use crate::names::is_plain;

/// The place that a URL names.
pub(crate) enum StoreLocation {
    Folder(PathBuf),
    Bucket(BucketLocation),
}

/// A prefix in a bucket.
pub(crate) struct BucketLocation {
    pub(crate) provider: CloudProvider,
    pub(crate) bucket: String,
    /// Empty, or a plain name with a final `/`.
    pub(crate) prefix: String,
    /// The options of the URL, with the names that the library uses.
    pub(crate) options: Vec<(String, String)>,
}

impl BucketLocation {
    /// Returns the options from `variables`, and then those of the URL, which take precedence. An
    /// empty variable counts as unset, because templates for containers produce those.
    pub(crate) fn options_with(&self, variables: &[(String, String)]) -> Vec<(String, String)> {
        let is_own = |name: &str| match self.provider {
            CloudProvider::S3 => name.starts_with("AWS_"),
            CloudProvider::Google => name.starts_with("GOOGLE_"),
            CloudProvider::Azure => name.starts_with("AZURE_") || name == "IDENTITY_ENDPOINT",
        };
        let own = variables.iter().filter(|(name, value)| is_own(name) && !value.is_empty());
        own.map(|(name, value)| (name.to_ascii_lowercase(), value.clone())).chain(self.options.clone()).collect()
    }
}

/// Returns the value in effect of the library's option `key`, which may have several names.
pub(crate) fn value_of<'a, K: FromStr + PartialEq>(options: &'a [(String, String)], key: &K) -> Option<&'a str> {
    options.iter().rfind(|(name, _)| name.parse::<K>().is_ok_and(|it| it == *key)).map(|(_, value)| value.as_str())
}

/// Returns whether the library takes the value of an option for true.
pub(crate) fn is_true(value: Option<&str>) -> bool {
    value.is_some_and(|value| ["1", "true", "on", "yes", "y"].contains(&value.to_ascii_lowercase().as_str()))
}

/// The protocol of a bucket.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum CloudProvider {
    S3,
    Google,
    Azure,
}

/// The values that an option accepts.
#[derive(Clone, Copy)]
enum OptionValues {
    Endpoint,
    Identifier,
    OneOf(&'static [&'static str]),
}

const BOOLEAN: OptionValues = OptionValues::OneOf(&["true", "false"]);

/// Parts of the names under which the providers accept secrets.
const SECRET_WORDS: [&str; 7] = ["secret", "key", "token", "password", "sig", "credential", "sas"];

const FORMS: &str = "expected s3://bucket/prefix, gs://bucket/prefix, az://container/prefix or file:///folder";
const NO_SECRETS: &str = "the URL must not contain credentials; set them in the environment";

impl CloudProvider {
    /// Returns the options that a URL may have. None of them is a secret or names a local file.
    fn options(self) -> &'static [(&'static str, OptionValues)] {
        use OptionValues::{Endpoint, Identifier, OneOf};
        match self {
            CloudProvider::S3 => &[
                ("endpoint", Endpoint),
                ("allow_http", BOOLEAN),
                ("region", Identifier),
                ("virtual_hosted_style_request", BOOLEAN),
                ("use_dualstack_endpoint", BOOLEAN),
                ("s3_express", BOOLEAN),
                ("request_payer", BOOLEAN),
                ("unsigned_payload", BOOLEAN),
                ("checksum_algorithm", OneOf(&["sha256", "crc64nvme"])),
                ("disable_bulk_delete", BOOLEAN),
                ("server_side_encryption", OneOf(&["AES256", "aws:kms", "aws:kms:dsse"])),
                ("sse_kms_key_id", Identifier),
                ("sse_bucket_key_enabled", BOOLEAN),
            ],
            CloudProvider::Google => {
                &[("endpoint", Endpoint), ("allow_http", BOOLEAN), ("disable_bulk_delete", BOOLEAN)]
            }
            CloudProvider::Azure => &[
                ("endpoint", Endpoint),
                ("allow_http", BOOLEAN),
                ("account_name", Identifier),
                ("client_id", Identifier),
                ("tenant_id", Identifier),
                // Azure's bulk deletion needs a further right, and is never used.
                ("disable_bulk_delete", OneOf(&["true"])),
            ],
        }
    }

    /// Returns the library's name of the endpoint that takes precedence over all others.
    fn endpoint_option(self) -> &'static str {
        match self {
            CloudProvider::S3 => "aws_endpoint_url_s3",
            CloudProvider::Google => "base_url",
            CloudProvider::Azure => "endpoint",
        }
    }
}

impl StoreLocation {
    pub(crate) fn parse(text: &str) -> Result<StoreLocation, String> {
        let (scheme, rest) = text.split_once("://").ok_or(FORMS)?;
        let provider = match scheme {
            "s3" => CloudProvider::S3,
            "gs" => CloudProvider::Google,
            "az" => CloudProvider::Azure,
            "file" => return folder(text, rest).map(StoreLocation::Folder),
            _ => return Err(FORMS.into()),
        };
        let (place, query) = rest.split_once('?').unwrap_or((rest, ""));
        if place.contains('@') {
            return Err(NO_SECRETS.into());
        }
        let (bucket, prefix) = place.split_once('/').unwrap_or((place, ""));
        if !is_plain(bucket) {
            return Err("the URL must begin with the name of a bucket; a server belongs in ?endpoint=".into());
        }
        let prefix = match prefix.strip_suffix('/').unwrap_or(prefix) {
            "" => String::new(),
            prefix if is_plain(prefix) => format!("{prefix}/"),
            _ => return Err("the prefix may contain only letters, digits and -._=, with / between folders".into()),
        };
        let options = options(provider, query)?;
        Ok(StoreLocation::Bucket(BucketLocation { provider, bucket: bucket.to_owned(), prefix, options }))
    }
}

fn folder(text: &str, rest: &str) -> Result<PathBuf, String> {
    if rest.contains(['?', '#']) {
        return Err("a file: URL has no options".into());
    }
    let path = Url::parse(text).ok().and_then(|url| url.to_file_path().ok());
    let path = path.filter(|path| rest.starts_with('/') && path.parent().is_some());
    path.ok_or_else(|| "expected file:///folder, with three slashes and an absolute path".into())
}

fn options(provider: CloudProvider, query: &str) -> Result<Vec<(String, String)>, String> {
    let mut options: Vec<(String, String)> = Vec::new();
    let mut is_plain_http = false;
    for (name, value) in url::form_urlencoded::parse(query.as_bytes()) {
        let Some(&(name, values)) = provider.options().iter().find(|(known, _)| *known == name) else {
            return Err(unknown_option(provider, &name));
        };
        values.check(&value).map_err(|why| format!("option {name}: {why}"))?;
        let (key, value) = match values {
            OptionValues::Endpoint => {
                is_plain_http = value.starts_with("http:");
                (provider.endpoint_option(), value.trim_end_matches('/'))
            }
            _ => (name, &*value),
        };
        if options.iter().any(|(earlier, _)| earlier == key) {
            return Err(format!("option {name} is given twice"));
        }
        options.push((key.to_owned(), value.to_owned()));
    }
    if is_plain_http {
        options.insert(0, ("allow_http".into(), "true".into()));
    }
    Ok(options)
}

fn unknown_option(provider: CloudProvider, name: &str) -> String {
    let known: Vec<&str> = provider.options().iter().map(|(name, _)| *name).collect();
    let name = name.to_ascii_lowercase();
    let is_secret = SECRET_WORDS.iter().any(|word| name.contains(word));
    let problem = if is_secret { NO_SECRETS } else { "the URL has an unknown option" };
    format!("{problem} (the options are {})", known.join(", "))
}

impl OptionValues {
    fn check(self, value: &str) -> Result<(), String> {
        let is_of_identifier = |byte: u8| byte.is_ascii_alphanumeric() || b"-._:/".contains(&byte);
        match self {
            OptionValues::Endpoint => check_endpoint(value).map_err(str::to_owned),
            OptionValues::Identifier if !value.is_empty() && value.bytes().all(is_of_identifier) => Ok(()),
            OptionValues::Identifier => Err("expected letters, digits and -._:/".into()),
            OptionValues::OneOf(values) if values.contains(&value) => Ok(()),
            OptionValues::OneOf(values) => Err(format!("expected {}", values.join(" or "))),
        }
    }
}

/// Checks the address of a server.
pub(crate) fn check_endpoint(value: &str) -> Result<(), &'static str> {
    if value.contains(['@', '?', '#']) {
        return Err(NO_SECRETS);
    }
    let has_scheme = value.starts_with("http://") || value.starts_with("https://");
    let is_valid = has_scheme && Url::parse(value).is_ok() && value.parse::<hyper::Uri>().is_ok();
    is_valid.then_some(()).ok_or("expected http://host:port or https://host:port")
}
