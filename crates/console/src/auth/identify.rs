//! Finds the principal of a request from its session or its credentials.

use std::sync::Arc;

use ailurus_http::{HttpPeer, PresentedIdentity, ShardCalls};
use ailurus_kafka::listener::HttpListener;
use ailurus_kafka::sasl::http::authenticate;
use ailurus_rt as rt;
use ailurus_security::Principal;
use ailurus_security::http::Credentials;

use super::sessions::{ConsoleSession, ConsoleSessions, LIFE_MAX};
use crate::http::ApiError;
use crate::shard::ConsoleShard;

/// The path that audit records of an authentication show.
const AUDITED_PATH: &str = "/api/v1";

/// The proof of a request's principal.
#[derive(Clone)]
pub(crate) enum CallerProof {
    /// The request needs none.
    Anonymous,
    /// The token of a session.
    Session(String),
    /// Credentials, for which this session may be opened.
    Credentials(Arc<ConsoleSession>),
}

/// The ways to the shard. They are separate, so that wrong passwords delay no user with a session.
pub(crate) struct IdentityAccess {
    pub(crate) sessions: ShardCalls<ConsoleShard>,
    pub(crate) checks: ShardCalls<ConsoleShard>,
}

impl IdentityAccess {
    /// Returns the principal that a request has presented, and its proof.
    pub(crate) async fn identify(
        &self,
        peer: &HttpPeer,
        presented: PresentedIdentity,
    ) -> Result<(Principal, CallerProof), ApiError> {
        match presented {
            PresentedIdentity::Anonymous => Ok((Principal::ANONYMOUS, CallerProof::Anonymous)),
            PresentedIdentity::Session(token) => self.of_session(token).await,
            PresentedIdentity::Credentials(credentials) => self.of_credentials(peer, credentials).await,
        }
    }

    async fn of_session(&self, token: String) -> Result<(Principal, CallerProof), ApiError> {
        let found = self.sessions.run(async move |shard| {
            let cluster = shard.cluster();
            let principal =
                shard.part::<ConsoleSessions>().principal(&token, cluster.state().security().users(), rt::now());
            let principal =
                principal.ok_or_else(|| ApiError::unauthenticated("the session has ended; sign in again"))?;
            Ok((principal, CallerProof::Session(token)))
        });
        found.await
    }

    async fn of_credentials(
        &self,
        peer: &HttpPeer,
        credentials: Credentials,
    ) -> Result<(Principal, CallerProof), ApiError> {
        let verified = self.checks.verify(peer, credentials, AUDITED_PATH, async |shard, visit| {
            let proven = authenticate(&shard.kafka(), HttpListener::Admin, &visit).await?;
            let expires_at = rt::now() + proven.valid_for.map_or(LIFE_MAX, |time| time.min(LIFE_MAX));
            let session =
                ConsoleSession { principal: proven.principal.clone(), expires_at, credentials: proven.stored };
            Ok((proven.principal, CallerProof::Credentials(Arc::new(session))))
        });
        verified.await
    }
}
