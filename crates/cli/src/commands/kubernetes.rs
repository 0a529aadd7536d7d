//! `ailurus kubernetes`: what the init container of a pod asks the API server.

use std::path::{Path, PathBuf};

use ailurus_client::error::plain;
use ailurus_http_client::{Document, Get};
use ailurus_rt as rt;
use ailurus_security::tls::{Pem, certificates};
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use crate::args::flags::hidden_connection;
use crate::output::error::{Class, CommandError};
use crate::output::report::{Output, Section};

/// Commands for pods.
#[derive(Debug, Subcommand)]
pub(crate) enum Kubernetes {
    /// Write a label of a node to a file, such as its zone for AILURUS_BROKER_RACK_FILE.
    NodeLabel(NodeLabel),
}

#[derive(Debug, Args)]
#[command(args(hidden_connection()))]
#[command(after_help = "Examples:\n  ailurus kubernetes node-label worker-1 --out /run/ailurus/rack")]
pub(crate) struct NodeLabel {
    /// Name of the node.
    #[arg(value_parser = parse_node)]
    node: String,
    /// Name of the label.
    #[arg(long, default_value = "topology.kubernetes.io/zone")]
    label: String,
    /// File to write the value to.
    #[arg(long, value_name = "FILE", value_hint = clap::ValueHint::FilePath)]
    out: PathBuf,
    /// Folder with `token` and `ca.crt` of the pod's service account.
    #[arg(long, value_name = "DIR", default_value = "/var/run/secrets/kubernetes.io/serviceaccount")]
    account_dir: PathBuf,
}

/// The name becomes a part of a URL.
fn parse_node(name: &str) -> Result<String, &'static str> {
    let is_name = name.starts_with(|c: char| c.is_ascii_alphanumeric())
        && name.chars().all(|c| c.is_ascii_alphanumeric() || ".-".contains(c));
    is_name.then(|| name.to_owned()).ok_or("the name of a node has letters, digits, `.` and `-`")
}

impl Kubernetes {
    pub(crate) async fn run(self, output: Output) -> Result<(), CommandError> {
        let Kubernetes::NodeLabel(NodeLabel { node, label, out, account_dir }) = self;
        let object = get(&format!("/api/v1/nodes/{node}"), &account_dir).await?;
        let missing = || CommandError::refused(format!("node {node} has no label {label}"));
        let value = object["metadata"]["labels"][&label].as_str().ok_or_else(missing)?;
        let written = rt::fs::write_durably(&out, format!("{value}\n").as_bytes()).await;
        written.map_err(|error| CommandError::local(format!("cannot write {}: {}", out.display(), plain(&error))))?;
        output.show(
            &json!({ "node": node, "label": label, "value": value }),
            &[Section::line(format!("{label}={value}"))],
        )
    }
}

/// Returns an object of the API server, as the pod's service account.
async fn get(path: &str, account_dir: &Path) -> Result<Value, CommandError> {
    let variable = |name: &str| {
        std::env::var(name).map_err(|_| CommandError::usage(format!("{name} is not set, so this is not a pod")))
    };
    let (host, port) = (variable("KUBERNETES_SERVICE_HOST")?, variable("KUBERNETES_SERVICE_PORT")?);
    let server = if host.contains(':') { format!("[{host}]:{port}") } else { format!("{host}:{port}") };
    let read = async |name: &str| {
        let path = account_dir.join(name);
        rt::fs::read(&path)
            .await
            .map_err(|error| CommandError::local(format!("cannot read {}: {}", path.display(), plain(&error))))
    };
    let token = format!("Bearer {}", String::from_utf8_lossy(&read("token").await?).trim());
    let trusted = certificates(&Pem::new("ca.crt", read("ca.crt").await?.to_vec())).map_err(CommandError::local)?;
    let request = Get { url: format!("https://{server}{path}"), authorization: Some(token), trusted: Some(trusted) };
    let unreachable =
        |error| CommandError::new(Class::Unreachable, format!("cannot ask the API server at {server}: {error}"));
    let Document { status, body } = request.send().await.map_err(unreachable)?;
    let object: Value = serde_json::from_slice(&body)
        .map_err(|error| CommandError::refused(format!("the API server's response ({status}) is not JSON: {error}")))?;
    match status {
        200 => Ok(object),
        _ => Err(CommandError::refused(format!(
            "the API server answers {status}: {}",
            object["message"].as_str().unwrap_or_default()
        ))),
    }
}
