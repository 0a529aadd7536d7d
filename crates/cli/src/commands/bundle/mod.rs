//! `ailurus bundle`: collects the facts that an investigation needs in one archive.
//!
//! Invariants: no part reads records, the environment or a file with keys. Each part passes through
//! [`redact`] on its way into the archive. A part that fails is listed in the manifest, and does
//! not stop the others.
//!
//! Reading order: [`cluster`], [`metrics`] and [`machine`] collect parts, [`contents`] holds them,
//! and [`files`] reads logs and writes the archive.

mod cluster;
mod contents;
mod files;
mod machine;
mod metrics;
mod redact;

use std::path::PathBuf;
use std::time::Duration;

use ailurus_rt as rt;
use clap::{Args, ValueHint::FilePath};
use serde_json::json;

use self::contents::BundleContents;
use self::redact::Redactor;
use crate::args::admin_port::parse_admin_address;
use crate::args::connection::{BrokerAccess, ConnectionSources, variable};
use crate::args::flags::Global;
use crate::args::units::{counted, show_bytes, show_time};
use crate::output::activity;
use crate::output::error::CommandError;
use crate::output::report::{Section, tell};
use crate::session::Session;
use crate::version::RELEASE;

/// Maximum number of logs in one bundle, all of which are in memory together.
const LOGS_MAX: usize = 16;

/// The time after `--timeout` in which a request may still fail with its own reason.
const REPORT_TIME: Duration = Duration::from_secs(1);

/// The failure of the parts that `--timeout` has cut off.
const TOO_LATE: &str = "the remaining parts are left out, because --timeout has passed";

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus bundle\n  \
    ailurus bundle -o case.tar.gz --admin-addr kafka-1:9644 --log broker.log\n\n\
    The exit code is 0 if the archive was written, even if some parts failed.")]
pub(crate) struct BundleArgs {
    /// The archive, which must not exist [default: ailurus-bundle-TIME.tar.gz].
    #[arg(short, long, value_name = "FILE", value_hint = FilePath)]
    output: Option<PathBuf>,
    /// Admin ports to take metrics from, separated by commas; https://HOST:PORT with TLS [default:
    /// AILURUS_ADMIN_LISTENER, else those of the profile, else those in the brokers' settings].
    #[arg(long, value_name = "HOST:PORT", value_delimiter = ',')]
    admin_addr: Vec<String>,
    /// A log to include, without what looks like a secret; can be repeated.
    #[arg(long = "log", value_name = "FILE", value_hint = FilePath)]
    logs: Vec<PathBuf>,
}

impl BundleArgs {
    pub(crate) async fn run(self, global: &Global) -> Result<(), CommandError> {
        if self.logs.len() > LOGS_MAX {
            return Err(CommandError::usage(format!("a bundle takes at most {LOGS_MAX} logs")));
        }
        self.admin_addr.iter().try_for_each(|address| parse_admin_address(address).map(drop))?;
        let now = rt::unix_ms();
        let time = jiff::Timestamp::from_millisecond(now).unwrap_or_default().strftime("%Y%m%dT%H%M%SZ");
        let folder = format!("ailurus-bundle-{time}");
        let path = self.output.clone().unwrap_or_else(|| format!("{folder}.tar.gz").into());
        files::check_new(&path)?;

        let sources = ConnectionSources::read(global)?;
        let access = sources.for_brokers()?;
        let session = Session::new(global, &access)?;
        let mut contents = BundleContents::new(Redactor::new(known_secrets(&sources, &access)));
        self.collect(&session, &sources, &access, &mut contents).await;
        let about = json!({
            "created": show_time(now), "release": RELEASE, "bootstrap": access.bootstrap, "profile": access.profile,
        });
        let (parts, failures) = contents.finish(about);
        let bytes = files::write_archive(&path, &folder, now, &parts)?;

        failures.iter().for_each(|(part, why)| tell(&format!("warning: {part}: {why}")));
        let json = json!({
            "file": path.display().to_string(), "bytes": bytes,
            "parts": parts.iter().map(|(name, _)| name).collect::<Vec<_>>(),
            "failed": contents::failures_value(&failures),
        });
        let mut line =
            format!("wrote {} ({}, {})", path.display(), counted(parts.len() as i64, "file"), show_bytes(bytes));
        if !failures.is_empty() {
            line += &format!("; its manifest lists {}", counted(failures.len() as i64, "failure"));
        }
        session.output.show(&json, &[Section::line(line)])
    }

    async fn collect(
        &self,
        session: &Session,
        sources: &ConnectionSources,
        access: &BrokerAccess,
        contents: &mut BundleContents,
    ) {
        activity::set("collecting the state of the cluster");
        let listeners = match session.wait_limit {
            Some(limit) => rt::timeout(limit + REPORT_TIME, cluster::collect(session, contents)).await.ok(),
            None => Some(cluster::collect(session, contents).await),
        };
        if listeners.is_none() {
            contents.fail("cluster/", TOO_LATE);
        }
        activity::set("collecting metrics");
        let from_environment = variable("AILURUS_ADMIN_LISTENER").filter(|it| !it.is_empty() && it != "off");
        let choices = [self.admin_addr.clone(), Vec::from_iter(from_environment), sources.admin_addresses()];
        let metrics = async {
            match choices.into_iter().find(|addresses| !addresses.is_empty()) {
                Some(named) => metrics::collect(&named, |address| sources.for_admin(address), contents).await,
                // The user has not chosen these addresses, and they may lack TLS.
                None => {
                    let options = |_: &str| Ok(access.options.clone().without_credentials());
                    metrics::collect(&listeners.unwrap_or_default(), options, contents).await;
                }
            }
        };
        if session.wait_for(metrics).await.is_none() {
            contents.fail("metrics/", TOO_LATE);
        }
        contents.add_json("machine.json", Ok(machine::facts().await));
        for (number, log) in (1..).zip(&self.logs) {
            let name = log.file_name().unwrap_or_default().to_string_lossy();
            contents.add_log(&format!("logs/{number}-{}", contents::file_name(&name)), files::read_log(log));
        }
    }
}

/// Returns the secrets that this command can know of, so that no copy of them is included.
fn known_secrets(sources: &ConnectionSources, access: &BrokerAccess) -> Vec<String> {
    let variables =
        std::env::vars_os().filter_map(|(name, value)| name.into_string().ok().zip(value.into_string().ok()));
    let ours = variables.filter(|(name, _)| redact::is_read_by_broker(name));
    let named = ours.chain(access.options.all().map(|(name, value)| (name.clone(), value.clone())));
    let secrets = named.flat_map(|(name, value)| redact::secrets_in(&name, &value));
    secrets.chain(sources.stored_secrets().cloned()).collect()
}
