//! `ailurus security`: a CA for a cluster that has none, and certificates from it.
//!
//! Reading order: `holder` (names), `authority` (certificates), `layout` (which files there are and
//! what they contain), `store` (how they are written).

mod authority;
mod holder;
mod layout;
mod store;

use std::path::{Path, PathBuf};

use ailurus_rt as rt;
use ailurus_security::tls::{Pem, TlsIdentity};
use clap::{Args, Subcommand};
use serde_json::json;

use crate::args::flags::hidden_connection;
use crate::output::error::CommandError;
use crate::output::report::{Output, Section};
use authority::Authority;
use holder::Holder;
use layout::{CA_CERTIFICATE, CA_KEY, CertificateLayout, KEYSTORE, PlannedFile, SEEDS};

/// The commands for certificates.
#[derive(Debug, Subcommand)]
pub(crate) enum CertificatesCommand {
    /// Create a CA, certificates for the brokers and for the user admin, and their settings.
    #[command(args(hidden_connection()))]
    #[command(after_help = "Examples:\n  \
        ailurus security init localhost,127.0.0.1\n  \
        ailurus security init --installed-at /etc/ailurus a.example b.example")]
    Init {
        /// The host of each broker. Further names of the same broker follow after commas.
        #[arg(required = true, value_name = "HOST", value_parser = Holder::broker)]
        brokers: Vec<Holder>,
        #[command(flatten)]
        options: Options,
    },
    /// Issue certificates and settings for more brokers, or renew their certificates.
    #[command(args(hidden_connection()))]
    #[command(after_help = "Examples:\n  \
        ailurus security issue-broker d.example,10.0.0.4\n  \
        ailurus security issue-broker --renew a.example")]
    IssueBroker {
        /// The host of each broker. Further names of the same broker follow after commas.
        #[arg(required = true, value_name = "HOST", value_parser = Holder::broker)]
        brokers: Vec<Holder>,
        #[command(flatten)]
        renewal: Renewal,
    },
    /// Issue certificates and settings for clients, or renew their certificates.
    #[command(args(hidden_connection()))]
    #[command(after_help = "Examples:\n  ailurus security issue-client alice billing")]
    IssueClient {
        /// The name of each user. The principal is User:NAME.
        #[arg(required = true, value_name = "NAME", value_parser = Holder::client)]
        clients: Vec<Holder>,
        #[command(flatten)]
        renewal: Renewal,
    },
}

/// The flags of all commands that issue certificates.
#[derive(Debug, Args)]
pub(crate) struct Options {
    /// The directory of the CA.
    #[arg(long, value_name = "DIR", default_value = "ailurus-security", value_hint = clap::ValueHint::DirPath)]
    dir: PathBuf,
    /// Number of days for which the certificates are valid. The CA is valid for ten years.
    #[arg(long, value_name = "N", default_value_t = 365, value_parser = clap::value_parser!(u16).range(1..=3650))]
    days: u16,
    /// The directory to which the files of each broker or client will be copied, for the paths in
    /// the settings [default: where they are written].
    #[arg(long, value_name = "DIR", value_hint = clap::ValueHint::DirPath)]
    installed_at: Option<PathBuf>,
}

/// The flags of the commands that use an existing CA.
#[derive(Debug, Args)]
pub(crate) struct Renewal {
    /// Replace existing keys and certificates, and keep the settings. A broker that is named by one
    /// host also keeps its further names.
    #[arg(long)]
    renew: bool,
    #[command(flatten)]
    options: Options,
}

impl CertificatesCommand {
    pub(crate) fn run(self, output: Output) -> Result<(), CommandError> {
        match self {
            CertificatesCommand::Init { brokers, options } => init(brokers, &options, output),
            CertificatesCommand::IssueBroker { brokers: holders, renewal }
            | CertificatesCommand::IssueClient { clients: holders, renewal } => issue(holders, &renewal, output),
        }
    }
}

fn init(mut holders: Vec<Holder>, options: &Options, output: Output) -> Result<(), CommandError> {
    let authority = Authority::create(rt::unix_ms() / 1000)?;
    let layout = options.layout(holders.iter().map(|broker| broker.name().to_owned()).collect())?;
    holders.push(Holder::admin());
    let mut files = layout.of_authority(&authority);
    files.extend(files_of(&holders, &authority, &layout, options.days)?);
    store::create(&files)?;
    let key = format!("Keep {} secret: it can issue any certificate.", layout.dir.join(CA_KEY).display());
    report(&holders, &layout, Some(key), output)
}

fn issue(mut holders: Vec<Holder>, Renewal { renew, options }: &Renewal, output: Output) -> Result<(), CommandError> {
    let read = |name: &str| {
        store::read(&options.dir.join(name)).map_err(|fault| fault.hint("`ailurus security init` creates a CA"))
    };
    let authority = Authority::open(read(CA_CERTIFICATE)?, &read(CA_KEY)?, rt::unix_ms() / 1000)?;
    let layout = options.layout(read(SEEDS)?.lines().map(str::to_owned).collect())?;
    if *renew {
        holders.iter_mut().for_each(|holder| keep_hosts(holder, &layout));
    }
    let files = files_of(&holders, &authority, &layout, options.days)?;
    if *renew { store::renew(&files) } else { store::create(&files) }?;
    report(&holders, &layout, None, output)
}

/// Adds the further hosts of its current certificate to a broker that is named by one host. Clients
/// that connect to them would otherwise refuse the renewed certificate.
fn keep_hosts(holder: &mut Holder, layout: &CertificateLayout) {
    let keystore = store::read(&layout.dir_of(holder).join(KEYSTORE)).map(|text| Pem::new(KEYSTORE, text.into()));
    // A keystore that is damaged has no hosts to keep, and can still be replaced.
    let current = keystore.ok().and_then(|pem| TlsIdentity::parse(&pem, &pem).ok());
    if let (Holder::Broker(hosts), Some(current)) = (holder, current)
        && hosts.len() == 1
    {
        hosts.extend(current.certificate().hosts.iter().skip(1).cloned());
    }
}

fn files_of(
    holders: &[Holder],
    authority: &Authority,
    layout: &CertificateLayout,
    days: u16,
) -> Result<Vec<PlannedFile>, CommandError> {
    let mut files = Vec::new();
    for (at, holder) in holders.iter().enumerate() {
        if holders[..at].iter().any(|earlier| layout.dir_of(earlier) == layout.dir_of(holder)) {
            return Err(CommandError::usage(format!("{} is named twice", holder.name())));
        }
        files.extend(layout.of_holder(holder, &authority.issue(holder, days, rt::unix_ms() / 1000)?, authority));
    }
    Ok(files)
}

impl Options {
    fn layout(&self, seeds: Vec<String>) -> Result<CertificateLayout, CommandError> {
        let absolute = |path: &Path| std::path::absolute(path).map_err(CommandError::local);
        let installed_at = self.installed_at.as_deref().map(absolute).transpose()?;
        Ok(CertificateLayout { dir: absolute(&self.dir)?, installed_at, seeds })
    }
}

fn report(
    holders: &[Holder],
    layout: &CertificateLayout,
    note: Option<String>,
    output: Output,
) -> Result<(), CommandError> {
    let row = |holder: &Holder| vec![holder.kind().to_owned(), holder.name().to_owned(), layout.settings_of(holder)];
    let rows: Vec<Vec<String>> = holders.iter().map(row).collect();
    let json = rows.iter().map(|row| json!({ "kind": row[0], "name": row[1], "settings": row[2] })).collect();
    let mut sections = vec![
        Section::Table { headings: vec!["KIND", "NAME", "SETTINGS"], rows },
        Section::line("Give each broker and client the directory of its settings, and nothing else."),
    ];
    sections.extend(note.map(Section::Line));
    output.show(&json, &sections)
}
