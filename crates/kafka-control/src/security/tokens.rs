//! Handles requests about delegation tokens (KIP-48, KIP-373). The checks have Kafka's order.
//!
//! The responses have no field for a message, so the log explains the errors whose codes do not.

use std::collections::BTreeSet;
use std::sync::Arc;

use ailurus_cluster::controller::command::{Command, Reply};
use ailurus_cluster::controller::delegation::check_level;
use ailurus_kafka::errors;
use ailurus_kafka::request::RequestContext;
use ailurus_kafka::sasl::delegation;
use ailurus_rt as rt;
use ailurus_security::acl::Operation;
use ailurus_security::delegation::{
    DelegationCommand, DelegationKey, DelegationParties, DelegationRefusal, DelegationToken, DelegationTokenId,
    IDENTITY_QUERY,
};
use ailurus_wire::create_delegation_token::{CreateDelegationTokenRequest, CreateDelegationTokenResponse};
use ailurus_wire::describe_delegation_token::{
    DescribeDelegationTokenRequest, DescribeDelegationTokenResponse, DescribedDelegationToken,
    DescribedDelegationTokenRenewer,
};
use ailurus_wire::expire_delegation_token::{ExpireDelegationTokenRequest, ExpireDelegationTokenResponse};
use ailurus_wire::renew_delegation_token::{RenewDelegationTokenRequest, RenewDelegationTokenResponse};
use ailurus_wire::{ErrorCode, Str};
use bytes::Bytes;

/// The only type of principal that a token can name.
const USER: &str = "User";

/// The first version of the responses that name the requester.
const REQUESTER_VERSION: i16 = 3;

/// The value of the times in a response with an error.
const NO_TIME: i64 = -1;

pub(crate) async fn create_delegation_token(
    request: &mut RequestContext,
    body: CreateDelegationTokenRequest,
) -> CreateDelegationTokenResponse {
    let (principal_type, principal_name) = match body.owner_principal_name.clone().filter(|name| !name.is_empty()) {
        Some(name) => (body.owner_principal_type.clone().unwrap_or_default(), name),
        None => (Str::from_static(USER), user(request).into()),
    };
    let (created, requester) = match &body.renewers[..] {
        // The query asks for no token, so its refusal is neither logged nor audited.
        [only] if &*only.principal_type == IDENTITY_QUERY => {
            (Err(ErrorCode::InvalidPrincipalType), request.token_requester().unwrap_or_else(|| user(request)))
        }
        _ => (create(request, &principal_type, &principal_name, &body).await, user(request)),
    };
    let outcome = created.unwrap_or_else(|error_code| CreateDelegationTokenResponse {
        error_code,
        issue_timestamp_ms: NO_TIME,
        expiry_timestamp_ms: NO_TIME,
        max_timestamp_ms: NO_TIME,
        ..Default::default()
    });
    let (token_requester_principal_type, token_requester_principal_name) = requester_fields(request, &requester);
    CreateDelegationTokenResponse {
        principal_type,
        principal_name,
        token_requester_principal_type,
        token_requester_principal_name,
        ..outcome
    }
}

/// Creates a token, and returns the response without its principals.
async fn create(
    request: &RequestContext,
    owner_type: &str,
    owner: &str,
    body: &CreateDelegationTokenRequest,
) -> Result<CreateDelegationTokenResponse, ErrorCode> {
    request.check_token_requests(Operation::CreateTokens)?;
    request.check_token_owner(&format!("{owner_type}:{owner}"))?;
    if owner_type != USER || body.renewers.iter().any(|renewer| &*renewer.principal_type != USER) {
        return Err(ErrorCode::InvalidPrincipalType);
    }
    let key = key_for_changes(request).await?;
    let renewers = body.renewers.iter().map(|renewer| renewer.principal_name.to_string()).collect();
    let parties = DelegationParties { owner: owner.to_owned(), requester: user(request), renewers };
    if let Err(refusal) = parties.check(request.shard().name_limit()) {
        request.log_refusal(refusal.to_string());
        return Err(ErrorCode::InvalidRequest);
    }
    let id = DelegationTokenId::new(rt::secret_bytes());
    let verifiers = delegation::verifiers(request.shard(), key.clone(), id).await;
    // The user may have been deleted meanwhile.
    request.check_token_requests(Operation::CreateTokens)?;
    let (settings, issued_ms) = (request.shard().settings(), rt::unix_ms());
    let max_timestamp_ms =
        issued_ms.saturating_add(period(body.max_lifetime_ms, settings.delegation_token_max_lifetime_ms));
    let expiry_ms = issued_ms.saturating_add(settings.delegation_token_expiry_time_ms).min(max_timestamp_ms);
    let token = DelegationToken { id, parties, issued_ms, expiry_ms, max_timestamp_ms, verifiers };
    submit(request, DelegationCommand::Create(Box::new(token))).await?;
    Ok(CreateDelegationTokenResponse {
        issue_timestamp_ms: issued_ms,
        expiry_timestamp_ms: expiry_ms,
        max_timestamp_ms,
        token_id: id.to_string().into(),
        hmac: Bytes::copy_from_slice(&key.sign(id)),
        ..Default::default()
    })
}

pub(crate) async fn renew_delegation_token(
    request: &mut RequestContext,
    body: RenewDelegationTokenRequest,
) -> RenewDelegationTokenResponse {
    let (error_code, expiry_timestamp_ms) = expiry_fields(renew(request, &body).await);
    RenewDelegationTokenResponse { error_code, expiry_timestamp_ms, ..Default::default() }
}

async fn renew(request: &RequestContext, body: &RenewDelegationTokenRequest) -> Result<i64, ErrorCode> {
    let token = find(request, &body.hmac).await?;
    let period_ms = period(body.renew_period_ms, request.shard().settings().delegation_token_expiry_time_ms);
    match set_expiry(request, &token, period_ms).await {
        // Only for a renewal, Kafka checks the expiry before the user.
        Err(ErrorCode::DelegationTokenOwnerMismatch) if token.is_expired(rt::unix_ms()) => {
            Err(ErrorCode::DelegationTokenExpired)
        }
        outcome => outcome,
    }
}

pub(crate) async fn expire_delegation_token(
    request: &mut RequestContext,
    body: ExpireDelegationTokenRequest,
) -> ExpireDelegationTokenResponse {
    let (error_code, expiry_timestamp_ms) = expiry_fields(expire(request, &body).await);
    ExpireDelegationTokenResponse { error_code, expiry_timestamp_ms, ..Default::default() }
}

async fn expire(request: &RequestContext, body: &ExpireDelegationTokenRequest) -> Result<i64, ErrorCode> {
    let token = find(request, &body.hmac).await?;
    if body.expiry_time_period_ms >= 0 {
        return set_expiry(request, &token, body.expiry_time_period_ms).await;
    }
    submit(request, DelegationCommand::Remove { id: token.id, user: user(request) }).await?;
    Ok(rt::unix_ms())
}

pub(crate) async fn describe_delegation_token(
    request: &mut RequestContext,
    body: DescribeDelegationTokenRequest,
) -> DescribeDelegationTokenResponse {
    match describe(request, &body).await {
        Ok(tokens) => DescribeDelegationTokenResponse { tokens, ..Default::default() },
        Err(error_code) => DescribeDelegationTokenResponse { error_code, ..Default::default() },
    }
}

async fn describe(
    request: &RequestContext,
    body: &DescribeDelegationTokenRequest,
) -> Result<Vec<DescribedDelegationToken>, ErrorCode> {
    request.check_token_requests(Operation::DescribeTokens)?;
    let key = delegation::key(request.shard()).ok_or(ErrorCode::DelegationTokenAuthDisabled)?;
    // Without a controller, the state of this broker is the best answer.
    request.cluster().catch_up().await;
    let owners = body.owners.iter().flatten().filter(|owner| &*owner.principal_type == USER);
    let wanted: BTreeSet<&str> = owners.map(|owner| &*owner.principal_name).collect();
    let all: Vec<_> = request.cluster().state().delegation_tokens().iter().cloned().collect();
    let mut tokens = Vec::new();
    for token in all {
        // As in Kafka, the "owners" of the request also match requesters and renewers.
        let is_wanted = body.owners.is_none() || token.parties.iter().any(|user| wanted.contains(user));
        if is_wanted
            && let Some(hmac) = key.hmac_of(&token)
            && request.may_reveal(&token)
        {
            tokens.push(described(request, &token, &hmac));
        }
        rt::yield_if_needed().await;
    }
    Ok(tokens)
}

fn described(request: &RequestContext, token: &DelegationToken, hmac: &[u8]) -> DescribedDelegationToken {
    let DelegationParties { owner, requester, renewers } = &token.parties;
    let (token_requester_principal_type, token_requester_principal_name) = requester_fields(request, requester);
    let renewer = |name: &String| DescribedDelegationTokenRenewer {
        principal_type: Str::from_static(USER),
        principal_name: name.into(),
    };
    DescribedDelegationToken {
        principal_type: Str::from_static(USER),
        principal_name: owner.into(),
        token_requester_principal_type,
        token_requester_principal_name,
        issue_timestamp: token.issued_ms,
        expiry_timestamp: token.expiry_ms,
        max_timestamp: token.max_timestamp_ms,
        token_id: token.id.to_string().into(),
        hmac: Bytes::copy_from_slice(hmac),
        renewers: renewers.iter().map(renewer).collect(),
    }
}

/// Returns the broker's key, once this shard has the latest state and that state can store tokens.
async fn key_for_changes(request: &RequestContext) -> Result<DelegationKey, ErrorCode> {
    let key = delegation::key(request.shard()).ok_or(ErrorCode::DelegationTokenAuthDisabled)?;
    request.submit(Command::CatchUp).await.map_err(|_| ErrorCode::RequestTimedOut)?;
    check_level(&request.cluster().state()).map_err(|refusal| refuse(request, &refusal))?;
    Ok(key)
}

/// Returns the token whose expiry a request changes.
async fn find(request: &RequestContext, hmac: &[u8]) -> Result<Arc<DelegationToken>, ErrorCode> {
    request.check_token_requests(Operation::Alter)?;
    let key = key_for_changes(request).await?;
    let token = request.cluster().state().delegation_tokens().find(hmac).cloned();
    token.filter(|token| key.hmac_of(token).is_some()).ok_or_else(|| request.refuse_unknown_token())
}

/// Lets a token expire after `period_ms` or at its end, and returns that time.
async fn set_expiry(request: &RequestContext, token: &DelegationToken, period_ms: i64) -> Result<i64, ErrorCode> {
    let expiry_ms = rt::unix_ms().saturating_add(period_ms).min(token.max_timestamp_ms);
    submit(request, DelegationCommand::SetExpiry { id: token.id, user: user(request), expiry_ms }).await?;
    Ok(expiry_ms)
}

async fn submit(request: &RequestContext, command: DelegationCommand) -> Result<(), ErrorCode> {
    match request.submit(Command::Delegation(command, rt::unix_ms())).await {
        Ok(Reply::Delegation(outcome)) => outcome.map_err(|refusal| refuse(request, &refusal)),
        _ => Err(ErrorCode::RequestTimedOut),
    }
}

/// Logs a refusal, and returns its code.
fn refuse(request: &RequestContext, refusal: &DelegationRefusal) -> ErrorCode {
    request.log_refusal(refusal.to_string());
    errors::of_delegation(refusal)
}

/// Returns the period that a client gets. A number that is not positive asks for the longest one.
fn period(asked_ms: i64, longest_ms: i64) -> i64 {
    if asked_ms > 0 { asked_ms.min(longest_ms) } else { longest_ms }
}

fn user(request: &RequestContext) -> String {
    request.client().principal().name().to_owned()
}

/// Returns the type and the name of a requester. Both are empty in versions that lack them.
fn requester_fields(request: &RequestContext, name: &str) -> (Str, Str) {
    if request.version() >= REQUESTER_VERSION { (Str::from_static(USER), name.into()) } else { Default::default() }
}

fn expiry_fields(outcome: Result<i64, ErrorCode>) -> (ErrorCode, i64) {
    outcome.map_or_else(|code| (code, NO_TIME), |expiry_ms| (ErrorCode::None, expiry_ms))
}
