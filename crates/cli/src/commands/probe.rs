//! `ailurus probe`: asks a broker's admin port, for health checks and hooks in images that have no
//! shell and no HTTP client.

use std::io;
use std::time::Duration;

use ailurus_http_client::Document;
use ailurus_rt as rt;
use clap::{Args, ValueEnum};
use serde_json::{Value, json};

use crate::args::admin_port::{AdminPort, parse_admin_address};
use crate::args::connection::ConnectionSources;
use crate::args::flags::{Global, hidden_connection};
use crate::args::units;
use crate::output::error::{Class, CommandError};
use crate::output::report::{Output, Section, tell};

/// The pause between two questions.
const INTERVAL: Duration = Duration::from_millis(500);

/// Maximum size of an answer in bytes.
const ANSWER_BYTES_MAX: usize = 1 << 20;

/// The number of lookups in a row after which a host counts as deleted.
const LOOKUPS_MIN: u32 = 3;

/// The messages of glibc and musl for a name that does not exist. The standard library does not
/// pass the code on. Any other failure, such as that of the name server, has another text.
const NO_SUCH_NAME: [&str; 3] =
    ["Name or service not known", "No address associated with hostname", "Name does not resolve"];

#[derive(Debug, Args)]
#[command(args(hidden_connection()))]
#[command(after_help = "Examples:\n  \
    ailurus probe ready\n  \
    ailurus probe safe-to-restart --wait 10m\n\n\
    Exit codes: 0 yes; 1 no; 3 the admin port cannot be reached.")]
pub(crate) struct ProbeArgs {
    /// What to ask.
    question: Question,
    /// The admin port; https://HOST:PORT with TLS [default: AILURUS_ADMIN_LISTENER in the
    /// environment, else the profile's, else 127.0.0.1:9644].
    #[arg(long, value_name = "HOST:PORT")]
    admin_addr: Option<String>,
    /// Ask again until the answer is yes, for at most this time. A broker that does not serve is
    /// then safe to restart.
    #[arg(long, value_name = "TIME", value_parser = units::parse_timeout)]
    wait: Option<Duration>,
    /// Also succeed as soon as this host name has been deleted, as that of a cluster's service is
    /// when the cluster is uninstalled.
    #[arg(long, value_name = "HOST", requires = "wait")]
    while_resolves: Option<String>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
enum Question {
    /// The process works (/livez).
    Live,
    /// The broker has started and is not stopping (/readyz).
    Ready,
    /// It also reaches a majority of the brokers (/healthz).
    Healthy,
    /// The other brokers can take over (/safe-to-restart).
    SafeToRestart,
}

impl Question {
    fn path(self) -> &'static str {
        match self {
            Question::Live => "/livez",
            Question::Ready => "/readyz",
            Question::Healthy => "/healthz",
            Question::SafeToRestart => "/safe-to-restart",
        }
    }
}

impl ProbeArgs {
    pub(crate) async fn run(self, global: &Global) -> Result<(), CommandError> {
        let port = admin_port(self.admin_addr.clone(), global)?;
        let (began, mut told, mut misses) = (rt::now(), String::new(), 0);
        let outcome = loop {
            let answer = rt::timeout(global.timeout, self.ask(&port)).await.unwrap_or_else(|_| {
                let sentence = format!("cannot ask {}: no answer within --timeout", port.address);
                Err(CommandError::new(Class::Unreachable, sentence))
            });
            let refusal = match answer {
                Ok(outcome) => break outcome.to_owned(),
                Err(refusal) => refusal,
            };
            if self.wait.is_none_or(|wait| began.elapsed() >= wait) {
                return Err(refusal);
            }
            if let Some(host) = &self.while_resolves {
                misses = if is_deleted(host).await { misses + 1 } else { 0 };
                if misses >= LOOKUPS_MIN {
                    break format!("{host} does not exist any more, so there is nothing to wait for");
                }
            }
            if told != refusal.sentence() {
                told = refusal.sentence().to_owned();
                tell(&format!("waiting: {told}"));
            }
            rt::sleep(INTERVAL).await;
        };
        Output::new(global.format).show(&json!({ "outcome": outcome }), &[Section::line(&outcome)])
    }

    /// Returns a sentence if the answer is yes.
    async fn ask(&self, port: &AdminPort) -> Result<&'static str, CommandError> {
        let is_hook = self.question == Question::SafeToRestart && self.wait.is_some();
        match port.get(self.question.path(), ANSWER_BYTES_MAX).await {
            Ok(Document { status: 200, .. }) => Ok("yes"),
            Err(error) if is_hook && error.is_refused() => Ok("no broker runs"),
            Err(error) => Err(CommandError::new(Class::Unreachable, format!("cannot ask {}: {error}", port.address))),
            Ok(Document { status: 503, .. }) if is_hook && starts_or_stops(port).await => {
                Ok("the broker does not serve")
            }
            Ok(Document { status: 401 | 403, body }) => Err(CommandError::refused(reason(&body))
                .hint("set AILURUS_SASL_USER and AILURUS_SASL_PASSWORD, or AILURUS_SASL_TOKEN")),
            Ok(Document { body, .. }) => Err(CommandError::refused(reason(&body))),
        }
    }
}

fn admin_port(flag: Option<String>, global: &Global) -> Result<AdminPort, CommandError> {
    let sources = ConnectionSources::read(global)?;
    let address = match (flag.or_else(|| std::env::var("AILURUS_ADMIN_LISTENER").ok()), &sources.admin_addresses()[..])
    {
        (Some(address), _) => address,
        (None, []) => "127.0.0.1:9644".to_owned(),
        (None, [one]) => one.clone(),
        (None, several) => {
            let hint = format!("choose one with --admin-addr: {}", several.join(", "));
            return Err(CommandError::usage("the profile has several admin ports").hint(hint));
        }
    };
    parse_admin_address(&address)?;
    AdminPort::new(&address, &sources.for_admin(&address)?)
}

/// Asks for readiness before and after liveness, so that a stall is not taken for a start.
async fn starts_or_stops(port: &AdminPort) -> bool {
    let status = async |question: Question| port.get(question.path(), ANSWER_BYTES_MAX).await.map(|it| it.status).ok();
    status(Question::Ready).await == Some(503)
        && status(Question::Live).await == Some(200)
        && status(Question::Ready).await == Some(503)
}

async fn is_deleted(host: &str) -> bool {
    rt::resolve(host, 0).await.is_err_and(|error| is_no_such_name(&error))
}

fn is_no_such_name(error: &io::Error) -> bool {
    NO_SUCH_NAME.iter().any(|text| error.to_string().ends_with(text))
}

/// Returns the reason in the body of a response.
fn reason(body: &[u8]) -> String {
    let Ok(json) = serde_json::from_slice::<Value>(body) else {
        return String::from_utf8_lossy(body).trim().to_owned();
    };
    let against = json["against"].as_array().into_iter().flatten().map(|finding| &finding["what"]);
    let reasons: Vec<&str> = against.chain([&json["reason"]]).filter_map(Value::as_str).collect();
    if reasons.is_empty() { "the broker is unavailable".to_owned() } else { reasons.join("; ") }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_failure_of_the_name_server_is_no_deletion() {
        for (text, expected) in [
            ("Name or service not known", true),
            ("Name does not resolve", true),
            ("Temporary failure in name resolution", false),
            ("Try again", false),
        ] {
            let error = io::Error::other(format!("failed to lookup address information: {text}"));
            assert_eq!(is_no_such_name(&error), expected, "{text}");
        }
    }
}
