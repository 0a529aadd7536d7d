//! Administration of delegation tokens (KIP-48). Arguments name users without `User:`. Times are
//! milliseconds since 1970.

use std::time::Duration;

use ailurus_wire::create_delegation_token::{CreatableRenewers, CreateDelegationTokenRequest};
use ailurus_wire::describe_delegation_token::{DescribeDelegationTokenRequest, DescribedDelegationToken};
use ailurus_wire::expire_delegation_token::ExpireDelegationTokenRequest;
use ailurus_wire::renew_delegation_token::RenewDelegationTokenRequest;
use bytes::Bytes;

use crate::error::check;
use crate::{Client, ClientError, Target};

/// The type of all principals in requests.
const USER: &str = "User";

/// A delegation token as a broker reports it. It has no `Debug` output, because it has a secret.
#[derive(Clone)]
pub struct IssuedDelegationToken {
    /// The id, which is the user name for SCRAM.
    pub id: String,
    /// The secret. In base 64, it is the password for SCRAM.
    pub hmac: Bytes,
    /// The principal for which the token acts.
    pub owner: String,
    /// The principal that has created the token.
    pub requester: String,
    /// The principals that may renew and expire the token, besides its owner.
    pub renewers: Vec<String>,
    /// The time of the creation.
    pub issued_ms: i64,
    /// The time at which the token expires unless it is renewed.
    pub expiry_ms: i64,
    /// The time beyond which the token cannot be renewed.
    pub max_timestamp_ms: i64,
}

impl Client {
    /// Creates a token for `owner`, or for this client's user. An attempt whose response is lost
    /// may leave another token behind, which expires unused.
    pub async fn create_token(
        &self,
        owner: Option<&str>,
        renewers: &[String],
        lifetime_max: Option<Duration>,
    ) -> Result<IssuedDelegationToken, ClientError> {
        let renewer = |name: &String| CreatableRenewers { principal_type: USER.into(), principal_name: name.into() };
        let mut request = CreateDelegationTokenRequest {
            renewers: renewers.iter().map(renewer).collect(),
            max_lifetime_ms: period_ms(lifetime_max),
            ..Default::default()
        };
        if let Some(owner) = owner {
            (request.owner_principal_type, request.owner_principal_name) = (Some(USER.into()), Some(owner.into()));
        }
        let what = "the new token";
        self.retry(what, async || {
            let token = self.call(Target::Any, &request).await?;
            check(|| what.to_owned(), token.error_code, None)?;
            let owner = principal(&token.principal_type, &token.principal_name);
            Ok(IssuedDelegationToken {
                id: token.token_id.to_string(),
                hmac: token.hmac,
                requester: requester(
                    &token.token_requester_principal_type,
                    &token.token_requester_principal_name,
                    &owner,
                ),
                owner,
                renewers: renewers.iter().map(|name| principal(USER, name)).collect(),
                issued_ms: token.issue_timestamp_ms,
                expiry_ms: token.expiry_timestamp_ms,
                max_timestamp_ms: token.max_timestamp_ms,
            })
        })
        .await
    }

    /// Returns the tokens that this client may see, the oldest first.
    pub async fn delegation_tokens(&self) -> Result<Vec<IssuedDelegationToken>, ClientError> {
        let what = "the tokens";
        self.retry(what, async || {
            let response = self.call(Target::Any, &DescribeDelegationTokenRequest { owners: None }).await?;
            check(|| what.to_owned(), response.error_code, None)?;
            let mut tokens: Vec<_> = response.tokens.into_iter().map(issued).collect();
            tokens.sort_by_key(|token| token.issued_ms);
            Ok(tokens)
        })
        .await
    }

    /// Renews a token for `period`, or for as long as the broker allows. Returns its new expiry.
    pub async fn renew_token(
        &self,
        token: &IssuedDelegationToken,
        period: Option<Duration>,
    ) -> Result<i64, ClientError> {
        let request = RenewDelegationTokenRequest { hmac: token.hmac.clone(), renew_period_ms: period_ms(period) };
        let what = format!("token {}", token.id);
        self.retry(&what, async || {
            let response = self.call(Target::Any, &request).await?;
            check(|| what.clone(), response.error_code, None).map(|()| response.expiry_timestamp_ms)
        })
        .await
    }

    /// Lets a token expire after `period`, or removes it at once. Returns its new expiry.
    pub async fn expire_token(
        &self,
        token: &IssuedDelegationToken,
        period: Option<Duration>,
    ) -> Result<i64, ClientError> {
        let request =
            ExpireDelegationTokenRequest { hmac: token.hmac.clone(), expiry_time_period_ms: period_ms(period) };
        let what = format!("token {}", token.id);
        self.retry(&what, async || {
            let response = self.call(Target::Any, &request).await?;
            check(|| what.clone(), response.error_code, None).map(|()| response.expiry_timestamp_ms)
        })
        .await
    }
}

fn issued(token: DescribedDelegationToken) -> IssuedDelegationToken {
    let owner = principal(&token.principal_type, &token.principal_name);
    IssuedDelegationToken {
        id: token.token_id.to_string(),
        hmac: token.hmac,
        requester: requester(&token.token_requester_principal_type, &token.token_requester_principal_name, &owner),
        owner,
        renewers: token.renewers.iter().map(|it| principal(&it.principal_type, &it.principal_name)).collect(),
        issued_ms: token.issue_timestamp,
        expiry_ms: token.expiry_timestamp,
        max_timestamp_ms: token.max_timestamp,
    }
}

fn principal(kind: &str, name: &str) -> String {
    format!("{kind}:{name}")
}

/// Returns the requester of a token. Before Kafka 3.3, responses name none, and it is the owner.
fn requester(kind: &str, name: &str, owner: &str) -> String {
    if kind.is_empty() { owner.to_owned() } else { principal(kind, name) }
}

/// Returns a period as requests have it, where -1 stands for none.
fn period_ms(period: Option<Duration>) -> i64 {
    period.map_or(-1, |period| i64::try_from(period.as_millis()).unwrap_or(i64::MAX))
}
