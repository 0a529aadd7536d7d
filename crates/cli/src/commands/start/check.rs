//! `ailurus config check`: makes the checks of a start that need no port and change no file, and
//! shows where each value came from.

use std::path::PathBuf;
use std::process::ExitCode;

use ailurus_broker::{BrokerOptions, StartError, memory};
use ailurus_rt as rt;
use ailurus_settings::{Layer, SettingCandidate, StartupValue};
use clap::Args;
use serde_json::{Value, json};

use super::sources::{LoadedSettings, SettingFlags};
use super::{data_dir, file};
use crate::args::flags::hidden_connection;
use crate::output::report::{Output, Section, tell};
use crate::session;

#[derive(Debug, Args)]
#[command(args(hidden_connection()))]
#[command(after_help = "Examples:\n  \
    ailurus config check /etc/ailurus/ailurus.toml\n  \
    KAFKA_NUM_PARTITIONS=4 ailurus config check --all\n\n\
    The flags, the environment and the file are read as by `ailurus start`.\n\
    Exit codes: 0 the settings are valid; 64 they are not.")]
pub(crate) struct CheckArgs {
    /// Configuration file, as with --config.
    #[arg(value_name = "FILE", value_hint = clap::ValueHint::FilePath)]
    file: Option<PathBuf>,
    #[command(flatten)]
    flags: SettingFlags,
    /// Also show the defaults, and the values that follow from the memory of this machine.
    #[arg(long)]
    all: bool,
}

impl CheckArgs {
    pub(crate) fn run(mut self, output: Output) -> ExitCode {
        self.flags.config = self.file.take().or(self.flags.config);
        match self.check() {
            Ok((values, warnings)) => {
                warnings.iter().for_each(|warning| tell(&format!("warning: {warning}")));
                let settings: Value = values.iter().map(setting_value).collect();
                let json = json!({ "valid": true, "settings": settings, "warnings": warnings });
                session::finish(output.show(&json, &sections(&values)))
            }
            Err(error) => {
                tell(&error);
                // The exit code tells the outcome even if the report cannot be written.
                let _ = output.show(&json!({ "valid": false, "error": error.message() }), &[]);
                ExitCode::from(error.reason() as u8)
            }
        }
    }

    fn check(&self) -> Result<(Vec<StartupValue>, Vec<String>), StartError> {
        let LoadedSettings { settings, mut warnings } = self.flags.load(std::env::vars_os(), &[])?;
        warnings.extend(file::check_membership(&settings, data_dir::has_identity)?);
        let options = BrokerOptions::new(settings.clone(), self.flags.mode(), memory::available())
            .map_err(|error| error.concealed(&settings))?;
        let values = if self.all { options.settings.startup_values(true) } else { settings.startup_values(false) };
        let reactor = rt::RuntimeConfig { shards: 1, ..rt::RuntimeConfig::small() };
        let checked = super::on_reactor(reactor, async move || ailurus_broker::check(&options).await);
        warnings.extend(checked.map_err(|error| error.concealed(&settings))?);
        Ok((values, warnings))
    }
}

fn sections(values: &[StartupValue]) -> Vec<Section> {
    let row = |StartupValue { name, candidates }: &StartupValue| {
        let overridden: Vec<String> =
            candidates[1..].iter().map(|it| format!("{} from {}", shown(it), place(it))).collect();
        vec![name.clone(), shown(&candidates[0]).to_owned(), place(&candidates[0]).to_owned(), overridden.join("; ")]
    };
    let table = Section::Table {
        headings: vec!["SETTING", "VALUE", "FROM", "OVERRIDES"],
        rows: values.iter().map(row).collect(),
    };
    (!values.is_empty()).then_some(table).into_iter().chain([Section::line("the settings are valid")]).collect()
}

fn setting_value(StartupValue { name, candidates }: &StartupValue) -> Value {
    let value =
        |it: &SettingCandidate| json!({ "name": it.name, "value": it.value, "source": source(it), "from": place(it) });
    let mut applied = value(&candidates[0]);
    applied["name"] = json!(name);
    applied["overrides"] = candidates[1..].iter().map(value).collect();
    applied
}

fn shown(candidate: &SettingCandidate) -> &str {
    candidate.value.as_deref().unwrap_or("[hidden]")
}

/// Returns the kind of a place, for programs.
fn source(candidate: &SettingCandidate) -> &'static str {
    match candidate.layer {
        None => "default",
        Some(Layer::Profile) if candidate.place.is_some() => "mode",
        _ if candidate.place.is_none() => "derived",
        Some(Layer::Profile | Layer::File) => "file",
        Some(Layer::KafkaEnvironment) => "kafka-environment",
        Some(Layer::Environment) => "environment",
        Some(Layer::Flags) => "flag",
    }
}

fn place(candidate: &SettingCandidate) -> &str {
    let otherwise = if candidate.layer.is_some() { "the memory and CPUs of this machine" } else { "default" };
    candidate.place.as_deref().unwrap_or(otherwise)
}
