//! Finds out whether a user has a certain password, which no broker returns.
//!
//! Ailurus compares a key that the client derives from the password. Other brokers tell it only by
//! accepting a login.

use ailurus_rt as rt;
use ailurus_security::sasl::{Login, Mechanism};
use ailurus_security::users::{Credential, ITERATIONS, ScramHash};
use ailurus_wire::ApiKey;
use ailurus_wire::describe_user_scram_credentials::{
    CredentialCandidate, CredentialInfo, DescribeUserScramCredentialsRequest, UserName,
};

use crate::client::incomplete;
use crate::error::check;
use crate::security::NOT_OFFERED;
use crate::{Client, ClientConfig, ClientError, Security, Target};

impl Client {
    /// Returns whether all credentials of an existing user are for this password. Returns `None` if
    /// the broker does not compare: it is not Ailurus, or the client may not alter the cluster.
    pub async fn has_password(&self, user: &str, password: &str) -> Result<Option<bool>, ClientError> {
        let question = |hash: ScramHash| CredentialCandidate { mechanism: hash.code(), ..Default::default() };
        let mut candidates = Vec::new();
        for info in self.compare_keys(user, ScramHash::ALL.map(question).into()).await? {
            let iterations = u32::try_from(info.iterations).ok().filter(|it| ITERATIONS.contains(it));
            let (Some(hash), Some(iterations), false) =
                (ScramHash::from_code(info.mechanism), iterations, info.salt.is_empty())
            else {
                return Ok(None);
            };
            let (password, salt) = (password.to_owned(), info.salt.to_vec());
            let derived = rt::run_blocking(move || Credential::of_password(hash, iterations, &salt, &password)).await;
            candidates.push(CredentialCandidate { stored_key: derived.stored_key().to_vec().into(), ..question(hash) });
        }
        Ok(Some(self.compare_keys(user, candidates).await?.iter().all(|info| info.is_equal)))
    }

    async fn compare_keys(
        &self,
        user: &str,
        candidates: Vec<CredentialCandidate>,
    ) -> Result<Vec<CredentialInfo>, ClientError> {
        let request =
            DescribeUserScramCredentialsRequest { users: Some(vec![UserName { name: user.into(), candidates }]) };
        let what = format!("user {user}");
        self.retry(&what, async || {
            let mut response = self.call(Target::Any, &request).await?;
            check(|| what.clone(), response.error_code, response.error_message.as_deref())?;
            let result = response.results.pop();
            let result = result.ok_or_else(|| incomplete(ApiKey::DescribeUserScramCredentials, &what))?;
            check(|| what.clone(), result.error_code, result.error_message.as_deref()).map(|()| result.credential_infos)
        })
        .await
    }

    /// Returns whether the listener of this client lets a user log in with a password. Returns
    /// `None` if it does not offer the mechanism. The broker logs a wrong password as a failure.
    pub async fn accepts_login(
        &self,
        user: &str,
        hash: ScramHash,
        password: &str,
    ) -> Result<Option<bool>, ClientError> {
        let config = self.config();
        if config.security.login.is_none() {
            return Ok(None);
        }
        let mechanism = if hash == ScramHash::Sha256 { Mechanism::ScramSha256 } else { Mechanism::ScramSha512 };
        let security = Security {
            login: Some(Login::password(mechanism, user, password)),
            tokens: None,
            tickets: None,
            ..config.security.clone()
        };
        match Client::new(ClientConfig { security, watches_cluster: false, ..config.clone() }).broker_versions().await {
            Ok(_) => Ok(Some(true)),
            Err(ClientError::Authentication { why, .. }) => Ok((!why.starts_with(NOT_OFFERED)).then_some(false)),
            Err(error) => Err(error),
        }
    }
}
