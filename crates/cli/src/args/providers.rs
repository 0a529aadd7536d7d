//! Gives [config providers](ailurus_settings::files::providers) the files and the environment of
//! this process.
#![allow(clippy::disallowed_methods, reason = "read once by a command, or before there is a reactor")]

use std::collections::BTreeMap;
use std::ffi::{OsStr, OsString};
use std::fs::{self, File};
use std::io::{self, Read};
use std::path::{Path, PathBuf};

use ailurus_client::error::plain;
use ailurus_settings::files::providers::ProviderHost;

/// Maximum size of a file that a provider reads. A path may name a device without an end.
const FILE_BYTES_MAX: u64 = 1 << 20;

/// The files of this machine, and an environment.
pub(crate) struct LocalHost {
    variables: BTreeMap<OsString, OsString>,
}

impl LocalHost {
    pub(crate) fn boxed(environment: impl Iterator<Item = (OsString, OsString)>) -> Box<dyn ProviderHost> {
        Box::new(LocalHost { variables: environment.collect() })
    }
}

impl ProviderHost for LocalHost {
    fn variable(&self, name: &str) -> Result<String, String> {
        let value = self.variables.get(OsStr::new(name)).ok_or("the variable is not set")?;
        Ok(value.to_str().ok_or("the variable is not UTF-8")?.to_owned())
    }

    fn real_path(&self, path: &Path) -> Result<PathBuf, String> {
        fs::canonicalize(path).map_err(|error| cannot_read(path, &error))
    }

    fn read(&self, path: &Path) -> Result<Vec<u8>, String> {
        let mut bytes = Vec::new();
        let read = File::open(path).and_then(|file| file.take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes));
        match read.map_err(|error| cannot_read(path, &error))? as u64 > FILE_BYTES_MAX {
            true => Err(format!("the file has more than {FILE_BYTES_MAX} bytes")),
            false => Ok(bytes),
        }
    }
}

fn cannot_read(path: &Path, error: &io::Error) -> String {
    format!("cannot read {}: {}", path.to_string_lossy().escape_debug(), plain(error))
}
