//! Finds and reads `krb5.conf`, credential caches and keytabs.

use std::io::{self, ErrorKind};
use std::path::Path;

use ailurus_rt as rt;
use ailurus_security::kerberos::client::{
    CacheLocation, CredentialCache, KerberosFile, Krb5Config, Krb5ConfigReader, Krb5Include, without_file_type,
};
use ailurus_security::kerberos::keytab::Keytab;
use ailurus_security::kerberos::name::KerberosName;

use crate::error::plain;

const DEFAULT_CONFIG: &str = "/etc/krb5.conf";
const DEFAULT_CACHE: &str = "/tmp/krb5cc_%{uid}";
/// The beginning of the name of each cache in a collection.
const CACHE_PREFIX: &str = "tkt";

/// The parts of a program that its logins with Kerberos use.
pub struct KerberosEnvironment {
    /// The path of `krb5.conf`, if the program has a setting that replaces `KRB5_CONFIG`.
    pub config: Option<String>,
    /// Returns the value of an environment variable.
    pub variable: fn(&str) -> Option<String>,
    /// Reports the first of a series of failed renewals.
    pub warn: fn(&str),
}

impl KerberosEnvironment {
    pub(super) async fn read_config(&self) -> Result<Krb5Config, String> {
        let Some(paths) = self.config.clone().or_else(|| self.value("KRB5_CONFIG")) else {
            return read_krb5_config(DEFAULT_CONFIG).await;
        };
        for path in paths.split(':') {
            if rt::fs::exists(Path::new(path)).await.map_err(|error| unreadable(path, &error))? {
                return read_krb5_config(&paths).await;
            }
        }
        Err(format!("the Kerberos configuration {paths} does not exist"))
    }

    /// Returns the cache of `owner`, or else the current one, with its path.
    pub(super) async fn read_cache(
        &self,
        file: &KerberosFile,
        config: &Krb5Config,
        owner: Option<&KerberosName>,
    ) -> Result<(String, CredentialCache), String> {
        let name = match (file, self.value("KRB5CCNAME")) {
            (KerberosFile::Named(name), _) => name.clone(),
            (KerberosFile::Default, Some(name)) => name,
            _ => self.expand(config.libdefault("default_ccache_name").unwrap_or(DEFAULT_CACHE)).await?,
        };
        match (CacheLocation::parse(&name)?, owner) {
            (CacheLocation::File(path), _) => read_cache_file(path.to_owned(), owner).await,
            (CacheLocation::Collection(folder), None) => read_cache_file(primary_cache(folder).await?, None).await,
            (CacheLocation::Collection(folder), Some(owner)) => find_cache(folder, owner).await,
        }
    }

    /// Returns the path of a keytab, unless the environment has no default.
    pub(super) async fn keytab_path(&self, file: &KerberosFile, config: &Krb5Config) -> Result<Option<String>, String> {
        let name = match (file, self.value("KRB5_CLIENT_KTNAME"), config.libdefault("default_client_keytab_name")) {
            (KerberosFile::Named(name), ..) => name.clone(),
            (_, Some(name), _) => name,
            (_, _, Some(name)) => self.expand(name).await?,
            _ => return Ok(None),
        };
        Ok(Some(without_file_type(&name).to_owned()))
    }

    /// Replaces the parameters in a path of `krb5.conf`.
    async fn expand(&self, name: &str) -> Result<String, String> {
        let mut parts = name.split("%{");
        let mut expanded = parts.next().unwrap_or_default().to_owned();
        for part in parts {
            let (parameter, rest) = part.split_once('}').unwrap_or_default();
            let value = match parameter {
                "uid" | "euid" | "USERID" => user_id().await,
                "username" => self.value("USER").or_else(|| self.value("LOGNAME")),
                "TEMP" => self.value("TMPDIR").or_else(|| Some("/tmp".to_owned())),
                _ => None,
            };
            expanded += &value.ok_or_else(|| format!("a parameter of the path {name} has no value"))?;
            expanded += rest;
        }
        Ok(expanded)
    }

    fn value(&self, variable: &str) -> Option<String> {
        (self.variable)(variable).filter(|value| !value.is_empty())
    }
}

/// Reads the files whose paths are separated by colons. As in MIT's library, they need not exist.
///
/// # Errors
/// A sentence for users.
pub async fn read_krb5_config(paths: &str) -> Result<Krb5Config, String> {
    let mut reader = Krb5ConfigReader::default();
    for path in paths.split(':') {
        match rt::fs::read(Path::new(path)).await {
            Ok(bytes) => reader.add_file(path, &bytes)?,
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            Err(error) if error.kind() == ErrorKind::IsADirectory => reader.add_folder(path, file_names(path).await?),
            Err(error) => return Err(unreadable(path, &error)),
        }
        while let Some(include) = reader.next_include()? {
            match include {
                Krb5Include::File(path) => reader.add_file(&path, &read(&path).await?)?,
                Krb5Include::Folder(path) => reader.add_folder(&path, file_names(&path).await?),
            }
        }
    }
    Ok(reader.finish())
}

pub(super) async fn read_keytab(path: &str) -> Result<Keytab, String> {
    Keytab::parse(&read(path).await?).map_err(|_| format!("{path} is not a keytab, or is damaged"))
}

async fn read_cache_file(path: String, owner: Option<&KerberosName>) -> Result<(String, CredentialCache), String> {
    let bytes = read(&path).await.map_err(|why| format!("{why}; run kinit"))?;
    let cache = CredentialCache::parse(&bytes).ok_or_else(|| format!("{path} is not a credential cache; run kinit"))?;
    match owner.filter(|owner| *owner != cache.owner()) {
        Some(owner) => Err(format!("{path} has the tickets of {}, not of {owner}", cache.owner())),
        None => Ok((path, cache)),
    }
}

async fn primary_cache(folder: &str) -> Result<String, String> {
    let primary = read(&format!("{folder}/primary")).await.map_err(|why| format!("{why}; run kinit"))?;
    match String::from_utf8_lossy(&primary).trim_end() {
        name if name.starts_with(CACHE_PREFIX) && !name.contains('/') => Ok(format!("{folder}/{name}")),
        _ => Err(format!("{folder}/primary names no credential cache")),
    }
}

async fn find_cache(folder: &str, owner: &KerberosName) -> Result<(String, CredentialCache), String> {
    for name in file_names(folder).await?.iter().filter(|name| name.starts_with(CACHE_PREFIX)) {
        if let Ok(found) = read_cache_file(format!("{folder}/{name}"), Some(owner)).await {
            return Ok(found);
        }
    }
    Err(format!("{folder} has no readable credential cache of {owner}; run kinit"))
}

async fn user_id() -> Option<String> {
    let status = read("/proc/self/status").await.ok()?;
    let status = String::from_utf8_lossy(&status);
    status.lines().find_map(|line| line.strip_prefix("Uid:")?.split_whitespace().next()).map(str::to_owned)
}

async fn read(path: &str) -> Result<Vec<u8>, String> {
    rt::fs::read(Path::new(path)).await.map_err(|error| unreadable(path, &error))
}

async fn file_names(folder: &str) -> Result<Vec<String>, String> {
    let entries = rt::fs::read_dir(Path::new(folder)).await.map_err(|error| unreadable(folder, &error))?;
    Ok(entries.into_iter().filter(|entry| !entry.is_dir).filter_map(|entry| entry.name.into_string().ok()).collect())
}

fn unreadable(path: &str, error: &io::Error) -> String {
    format!("cannot read {}: {}", path.escape_debug(), plain(error))
}
