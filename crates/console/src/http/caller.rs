//! The user who has sent a request, and the way of its work to the shard.

use std::time::Duration;

use ailurus_http::{CallTarget, ShardCalls};
use ailurus_kafka::relay::RelayedUser;
use ailurus_security::Principal;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;

use super::error::ApiError;
use crate::shard::{ConsoleShard, WorkContext};

/// A user who was admitted.
#[derive(Clone)]
pub(crate) struct ApiCaller {
    user: RelayedUser,
    shard: ShardCalls<ConsoleShard>,
    waits: ShardCalls<ConsoleShard>,
}

impl ApiCaller {
    pub(crate) fn new(user: RelayedUser, shard: ShardCalls<ConsoleShard>, waits: ShardCalls<ConsoleShard>) -> Self {
        ApiCaller { user, shard, waits }
    }

    /// Returns this caller for work that mostly waits. Such work has places of its own.
    pub(crate) fn waiting(self) -> Self {
        ApiCaller { shard: self.waits.clone(), ..self }
    }

    pub(crate) fn principal(&self) -> &Principal {
        &self.user.principal
    }

    /// Runs `work` on the console's shard, with a client whose requests are those of this user.
    pub(crate) async fn run<T: Send + 'static>(
        &self,
        work: impl AsyncFnOnce(WorkContext) -> Result<T, ApiError> + Send + 'static,
    ) -> Result<T, ApiError> {
        let user = self.user.clone();
        self.shard.run(async move |shard| work(WorkContext::new(shard, user)).await).await
    }
}

impl CallTarget for ConsoleShard {
    type Error = ApiError;

    const PLACE_WAIT_MAX: Option<Duration> = None;
    const WORK_TIME_MAX: Duration = Duration::from_secs(15);

    fn until_stop<T>(&self, work: impl Future<Output = T>) -> impl Future<Output = Option<T>> {
        self.work().run(work)
    }
}

impl<S: Sync> FromRequestParts<S> for ApiCaller {
    type Rejection = ApiError;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, ApiError> {
        parts.extensions.get().cloned().ok_or_else(|| ApiError::unauthenticated("sign in first"))
    }
}
