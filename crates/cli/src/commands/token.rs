//! `ailurus token`: creates, lists, renews and expires delegation tokens. Commands name a token by
//! its id. The HMAC is never an argument, because other users of the machine can see those.

use std::time::Duration;

use ailurus_client::ClientError;
use ailurus_client::admin::access::tokens::IssuedDelegationToken;
use ailurus_rt as rt;
use ailurus_security::delegation::hmac_text;
use ailurus_wire::ErrorCode;
use clap::{Args, Subcommand};
use serde_json::{Value, json};

use crate::args::units::{parse_duration, show_time, show_time_beside};
use crate::output::consent::Consent;
use crate::output::error::CommandError;
use crate::output::report::Section;
use crate::session::Session;

/// Commands for delegation tokens.
#[derive(Debug, Subcommand)]
pub(crate) enum TokenCommand {
    /// Create a token, and print its id and its secret HMAC.
    Create(CreateTokenArgs),
    /// List the tokens that you may see.
    #[command(visible_alias = "ls")]
    List(ListTokensArgs),
    /// Extend the validity of a token, within its maximum lifetime.
    Renew(RenewTokenArgs),
    /// End a token, at once or after some time.
    Expire(ExpireTokenArgs),
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus token create\n  \
    ailurus token create --owner User:etl --renewer User:cron --max-lifetime 2d")]
pub(crate) struct CreateTokenArgs {
    /// The user for whom the token acts [default: you].
    #[arg(long, value_name = "PRINCIPAL", value_parser = parse_user)]
    owner: Option<String>,
    /// A user who may renew and expire the token, besides its owner. May be repeated.
    #[arg(long, value_name = "PRINCIPAL", value_parser = parse_user)]
    renewer: Vec<String>,
    /// Time after which the token cannot be renewed [default: the most that the broker allows].
    #[arg(long, value_name = "DURATION", value_parser = parse_period)]
    max_lifetime: Option<Duration>,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus token list\n  ailurus token list --owner User:etl --show-hmac")]
pub(crate) struct ListTokensArgs {
    /// Only the tokens that act for this user.
    #[arg(long, value_name = "PRINCIPAL", value_parser = parse_user)]
    owner: Option<String>,
    /// Also print the HMACs, with which anybody can log in.
    #[arg(long)]
    show_hmac: bool,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  ailurus token renew Xq3vB0c9RkW7d1mYp2LhTg --period 12h")]
pub(crate) struct RenewTokenArgs {
    /// Id of the token.
    id: String,
    /// Time for which the token is valid from now on [default: the most that the broker allows].
    #[arg(long, value_name = "DURATION", value_parser = parse_period)]
    period: Option<Duration>,
}

#[derive(Debug, Args)]
#[command(after_help = "Examples:\n  \
    ailurus token expire Xq3vB0c9RkW7d1mYp2LhTg\n  \
    ailurus token expire Xq3vB0c9RkW7d1mYp2LhTg --after 10m")]
pub(crate) struct ExpireTokenArgs {
    /// Id of the token.
    id: String,
    /// Time for which the token is valid from now on [default: it is removed at once].
    #[arg(long, value_name = "DURATION", value_parser = parse_duration)]
    after: Option<Duration>,
    /// Do not ask for a confirmation.
    #[arg(short, long)]
    yes: bool,
}

/// Returns the name in `User:NAME`.
fn parse_user(text: &str) -> Result<String, &'static str> {
    text.strip_prefix("User:").filter(|name| !name.is_empty()).map(str::to_owned).ok_or("write User:NAME")
}

/// Parses a duration other than zero, which brokers would take for the longest one.
fn parse_period(text: &str) -> Result<Duration, String> {
    let period = parse_duration(text)?;
    if period.is_zero() { Err("the time must be above zero".to_owned()) } else { Ok(period) }
}

impl TokenCommand {
    pub(crate) async fn run(self, session: &Session) -> Result<(), CommandError> {
        match self {
            TokenCommand::Create(create) => create.run(session).await,
            TokenCommand::List(list) => list.run(session).await,
            TokenCommand::Renew(RenewTokenArgs { id, period }) => {
                let token = existing(session, &id).await?;
                let expiry_ms = session.client.renew_token(&token, period).await.map_err(explained)?;
                show_expiry(session, &id, "expires", expiry_ms)
            }
            TokenCommand::Expire(ExpireTokenArgs { id, after, yes }) => {
                let token = existing(session, &id).await?;
                Consent::by_name(yes).ask(&format!("expire token {id} of {}", token.owner), &[]).await?;
                let expiry_ms = session.client.expire_token(&token, after).await.map_err(explained)?;
                show_expiry(session, &id, if after.is_some() { "expires" } else { "has expired" }, expiry_ms)
            }
        }
    }
}

impl CreateTokenArgs {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let created = session.client.create_token(self.owner.as_deref(), &self.renewer, self.max_lifetime).await;
        let token = created.map_err(explained)?;
        let facts = vec![
            ("token", token.id.clone()),
            ("hmac", hmac_text(&token.hmac)),
            ("owner", token.owner.clone()),
            ("renewers", renewers(&token)),
            ("expires", show_time_beside(token.expiry_ms, token.issued_ms)),
            ("renewable until", show_time_beside(token.max_timestamp_ms, token.issued_ms)),
        ];
        session.output.show(&as_json(&token, true), &[Section::Facts(facts)])
    }
}

impl ListTokensArgs {
    async fn run(self, session: &Session) -> Result<(), CommandError> {
        let mut tokens = session.client.delegation_tokens().await.map_err(explained)?;
        tokens.retain(|token| self.owner.is_none() || token.owner.strip_prefix("User:") == self.owner.as_deref());
        let mut headings = vec!["TOKEN", "OWNER", "REQUESTER", "RENEWERS", "EXPIRES", "RENEWABLE-UNTIL"];
        headings.extend(self.show_hmac.then_some("HMAC"));
        let row = |token: &IssuedDelegationToken| {
            let mut row = vec![token.id.clone(), token.owner.clone(), token.requester.clone(), renewers(token)];
            row.extend([show_time_beside(token.expiry_ms, rt::unix_ms()), show_time(token.max_timestamp_ms)]);
            row.extend(self.show_hmac.then(|| hmac_text(&token.hmac)));
            row
        };
        let section = match tokens.is_empty() {
            true => Section::line("no tokens"),
            false => Section::Table { headings, rows: tokens.iter().map(row).collect() },
        };
        session.output.show(&tokens.iter().map(|token| as_json(token, self.show_hmac)).collect(), &[section])
    }
}

/// Returns the token with this id. The error does not repeat the id, which may be an HMAC by
/// mistake.
async fn existing(session: &Session, id: &str) -> Result<IssuedDelegationToken, CommandError> {
    let tokens = session.client.delegation_tokens().await.map_err(explained)?;
    tokens.into_iter().find(|token| token.id == id).ok_or_else(|| {
        CommandError::refused("no token that you may see has this id").hint("`ailurus token list` shows the ids")
    })
}

fn renewers(token: &IssuedDelegationToken) -> String {
    if token.renewers.is_empty() { "-".to_owned() } else { token.renewers.join(", ") }
}

fn as_json(token: &IssuedDelegationToken, shows_hmac: bool) -> Value {
    json!({
        "token": token.id,
        "hmac": shows_hmac.then(|| hmac_text(&token.hmac)),
        "owner": token.owner,
        "requester": token.requester,
        "renewers": token.renewers,
        "issued_ms": token.issued_ms,
        "expiry_ms": token.expiry_ms,
        "renewable_until_ms": token.max_timestamp_ms,
    })
}

fn show_expiry(session: &Session, id: &str, verb: &str, expiry_ms: i64) -> Result<(), CommandError> {
    let line = Section::line(format!("token {id} {verb} at {}", show_time(expiry_ms)));
    session.output.show(&json!({ "token": id, "expiry_ms": expiry_ms }), &[line])
}

/// Adds a hint to an error, because the responses about tokens have no messages.
fn explained(error: ClientError) -> CommandError {
    let hint = match error.code() {
        Some(ErrorCode::DelegationTokenAuthDisabled) => "the brokers need the setting delegation.token.secret.key",
        Some(ErrorCode::DelegationTokenRequestNotAllowed) => {
            "log in with a password, a bearer token or a certificate, and not with a delegation token"
        }
        Some(ErrorCode::DelegationTokenAuthorizationFailed) => {
            "an administrator allows it with `ailurus acl add --operation create-tokens --user-principal User:NAME`"
        }
        Some(ErrorCode::DelegationTokenOwnerMismatch) => "only its owner and its renewers can change a token",
        Some(ErrorCode::DelegationTokenExpired) => "`ailurus token create` makes a new one",
        Some(ErrorCode::PolicyViolation) => "expire tokens that are not needed, or raise max.delegation.tokens",
        Some(ErrorCode::InvalidRequest) => "there are too many renewers, or a name is invalid; see the broker's log",
        Some(ErrorCode::UnsupportedVersion) => "tokens need a finalized upgrade; see `ailurus cluster upgrade status`",
        _ => return error.into(),
    };
    CommandError::from(error).hint(hint)
}
