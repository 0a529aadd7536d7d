//! Kafka's config providers for files, directories and environment variables (KIP-421). They
//! replace references of the form `${PROVIDER:PATH:KEY}` and `${PROVIDER:KEY}` in a value.
//!
//! Invariants: no error quotes a value that a provider has read, and the text that replaces a
//! reference is not searched for further references.

use std::collections::BTreeMap;
use std::panic::RefUnwindSafe;
use std::path::{Path, PathBuf};

use regex_lite::Regex;

use crate::files::properties::parse_properties;
use crate::files::text;
use crate::schema::setting::excerpt;
use crate::schema::value::list;
use crate::{Texts, re2};

/// The setting that lists the names of the providers. Their own settings begin with it.
pub const PROVIDERS: &str = "config.providers";

const KAFKA_PACKAGE: &str = "org.apache.kafka.common.config.provider.";
const STRIMZI_ENVIRONMENT: &str = "io.strimzi.kafka.EnvVarConfigProvider";
const ALLOWED_PATHS: &str = "param.allowed.paths";
const ALLOWLIST_PATTERN: &str = "param.allowlist.pattern";

/// A shorter value would be found in ordinary words and numbers.
const CONCEALED_BYTES_MIN: usize = 4;

/// The files and the environment of the process. Errors are sentences for users.
pub trait ProviderHost: Send + Sync + RefUnwindSafe {
    /// Returns the value of an environment variable.
    fn variable(&self, name: &str) -> Result<String, String>;

    /// Returns the absolute path of an existing file or directory, without links and `..`.
    fn real_path(&self, path: &Path) -> Result<PathBuf, String>;

    /// Returns the content of a file.
    fn read(&self, path: &Path) -> Result<Vec<u8>, String>;
}

/// The declared providers.
pub struct ConfigProviders {
    /// Each provider by name, or the reason why it cannot be used.
    declared: BTreeMap<String, Result<DeclaredProvider, String>>,
    host: Box<dyn ProviderHost>,
}

/// A provider with the restriction of what it reads. An empty list of paths allows all.
enum DeclaredProvider {
    File(Vec<PathBuf>),
    Directory(Vec<PathBuf>),
    Environment(Option<Regex>),
}

/// Providers can be compared only by their identity, because their host has no value.
impl PartialEq for ConfigProviders {
    fn eq(&self, other: &Self) -> bool {
        std::ptr::eq(self, other)
    }
}

impl Eq for ConfigProviders {}

impl ConfigProviders {
    /// Returns the providers that `settings` declare. A wrong declaration is reported by
    /// [`Self::check`], and for each reference to it.
    pub fn new(settings: &Texts, host: Box<dyn ProviderHost>) -> ConfigProviders {
        let names: Vec<&str> = settings.get(PROVIDERS).into_iter().flat_map(|names| list(names)).collect();
        let declare = |name: &&str| {
            let own = settings.iter().filter_map(|(setting, value)| {
                let (owner, rest) = owner_of(setting, names.iter().copied())?;
                (owner == *name && !value.is_empty()).then_some((rest, &value[..]))
            });
            ((*name).to_owned(), DeclaredProvider::new(name, own.collect(), &*host))
        };
        ConfigProviders { declared: names.iter().map(declare).collect(), host }
    }

    /// Fails for the first provider that cannot be used.
    pub fn check(&self) -> Result<(), String> {
        self.declared.values().find_map(|provider| provider.as_ref().err().cloned()).map_or(Ok(()), Err)
    }

    /// Returns whether `setting` is the list of providers, or belongs to one in this list.
    pub(crate) fn reads(&self, setting: &str) -> bool {
        setting == PROVIDERS || owner_of(setting, self.declared.keys().map(String::as_str)).is_some()
    }

    /// Replaces the references to declared providers in `value`. Returns `None` if there are none.
    ///
    /// # Errors
    /// A sentence for users about the first reference that has no value.
    pub fn resolve(&self, value: &str) -> Result<Option<String>, String> {
        let (mut resolved, mut copied, mut at) = (String::new(), 0, 0);
        while let Some(start) = value[at..].find("${").map(|start| at + start) {
            let Some(length) = value[start..].find('}') else { break };
            at = start + length + 1;
            let Some((name, target)) = value[start + 2..at - 1].split_once(':') else { continue };
            let Some(provider) = self.declared.get(name) else { continue };
            let (path, key) = target.split_once(':').unwrap_or(("", target));
            let found = provider.as_ref().map_err(String::clone).and_then(|it| it.get(path, key, &*self.host));
            let refuse = |why| format!("{} has no value: {why}", excerpt(&value[start..at]).escape_debug());
            resolved.push_str(&value[copied..start]);
            resolved.push_str(&found.map_err(refuse)?);
            copied = at;
        }
        Ok((copied > 0).then(|| resolved + &value[copied..]))
    }
}

impl DeclaredProvider {
    /// `settings` has the provider's settings without `config.providers.NAME.`.
    fn new(name: &str, mut settings: BTreeMap<&str, &str>, host: &dyn ProviderHost) -> Result<Self, String> {
        let full = |rest: &str| format!("{PROVIDERS}.{name}.{rest}").escape_debug().to_string();
        let class = settings.remove("class").ok_or_else(|| format!("{} is not set", full("class")))?;
        let mut paths = || {
            let paths = list(settings.remove(ALLOWED_PATHS).unwrap_or_default()).map(Path::new);
            let real = |path: &Path| match path.is_absolute() {
                true => host.real_path(path),
                false => Err(format!("{} is not an absolute path", path.display())),
            };
            paths.map(real).collect::<Result<_, _>>().map_err(|why| format!("{}: {why}", full(ALLOWED_PATHS)))
        };
        let (provider, parameter) = match (class, class.strip_prefix(KAFKA_PACKAGE)) {
            (_, Some("FileConfigProvider")) => (Self::File(paths()?), ALLOWED_PATHS),
            (_, Some("DirectoryConfigProvider")) => (Self::Directory(paths()?), ALLOWED_PATHS),
            (_, Some("EnvVarConfigProvider")) | (STRIMZI_ENVIRONMENT, _) => {
                let compile = |text| re2::build_whole(text, re2::COMPILED_BYTES_MAX);
                let refuse = |why| format!("{} is not a valid regular expression: {why}", full(ALLOWLIST_PATTERN));
                let pattern = settings.remove(ALLOWLIST_PATTERN).map(compile).transpose().map_err(refuse)?;
                (Self::Environment(pattern), ALLOWLIST_PATTERN)
            }
            _ => {
                return Err(format!(
                    "{}: Ailurus cannot load Java classes; it has FileConfigProvider, DirectoryConfigProvider and \
                     EnvVarConfigProvider, each with {KAFKA_PACKAGE} before its name",
                    full("class")
                ));
            }
        };
        // A misspelt restriction would allow everything.
        match settings.keys().next() {
            Some(unknown) => Err(format!("{} is unknown; this provider has only {}", full(unknown), full(parameter))),
            None => Ok(provider),
        }
    }

    fn get(&self, path: &str, key: &str, host: &dyn ProviderHost) -> Result<String, String> {
        match self {
            Self::Environment(_) if !path.is_empty() => Err("a variable has no path; write ${PROVIDER:NAME}".into()),
            Self::Environment(Some(pattern)) if !pattern.is_match(key) => {
                Err(format!("the name does not match the provider's {ALLOWLIST_PATTERN}"))
            }
            Self::Environment(_) => host.variable(key),
            _ if path.is_empty() || key.is_empty() => Err("write ${PROVIDER:PATH:KEY}".into()),
            Self::File(allowed) => {
                let bytes = host.read(&permitted(path, allowed, host)?)?;
                let properties = parse_properties(path, &bytes).map_err(|error| error.to_string())?;
                let found = properties.into_iter().rfind(|property| property.name == key);
                found.map(|property| property.value).ok_or_else(|| "the file has no such key".into())
            }
            Self::Directory(_) if key.contains('/') => Err("the key must be the name of a file, without /".into()),
            Self::Directory(allowed) => {
                let bytes = host.read(&permitted(path, allowed, host)?.join(key))?;
                let text = text::decode(&bytes).map_err(|error| error.to_string())?;
                Ok(text.trim_end_matches('\n').to_owned())
            }
        }
    }
}

/// Returns whether this is the name of the list of providers, or of a setting of one of them.
pub fn is_declaration(name: &str) -> bool {
    name.strip_prefix(PROVIDERS).is_some_and(|rest| rest.is_empty() || rest.starts_with('.'))
}

/// Replaces each of `values` in a `message` for users by `[hidden]`, unless it is very short.
pub fn conceal<'a>(message: &str, values: impl Iterator<Item = &'a str>) -> String {
    let mut values: Vec<&str> = values.filter(|value| value.len() >= CONCEALED_BYTES_MIN).collect();
    // A value may contain a shorter one.
    values.sort_by_key(|value| std::cmp::Reverse(value.len()));
    values.into_iter().fold(message.to_owned(), |message, value| message.replace(value, "[hidden]"))
}

/// Returns the provider to which a setting belongs, and the rest of the setting's name.
fn owner_of<'n, 's>(setting: &'s str, names: impl Iterator<Item = &'n str>) -> Option<(&'n str, &'s str)> {
    let rest = setting.strip_prefix(PROVIDERS)?.strip_prefix('.')?;
    let owners = names.filter_map(|name| Some((name, rest.strip_prefix(name)?.strip_prefix('.')?)));
    owners.max_by_key(|(name, _)| name.len())
}

/// Returns the path to read, unless it is outside all `allowed` paths.
fn permitted(path: &str, allowed: &[PathBuf], host: &dyn ProviderHost) -> Result<PathBuf, String> {
    if allowed.is_empty() {
        return Ok(path.into());
    }
    let real = host.real_path(Path::new(path))?;
    match allowed.iter().any(|allowed| real.starts_with(allowed)) {
        true => Ok(real),
        false => Err(format!("the path is outside the provider's {ALLOWED_PATHS}")),
    }
}
