//! Administration of SCRAM users (KIP-554). A password never leaves the client: the broker gets the
//! salted password.

use ailurus_rt as rt;
use ailurus_security::users::ScramHash;
use ailurus_wire::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, ScramCredentialDeletion, ScramCredentialUpsertion,
};
use ailurus_wire::describe_user_scram_credentials::{
    CredentialInfo, DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResult, UserName,
};
use ailurus_wire::{ApiKey, ErrorCode};

use crate::client::incomplete;
use crate::error::check;
use crate::{Client, ClientError, Target};

/// The parameters of one credential: its hash function and its iterations.
pub type Parameters = (ScramHash, u32);

/// A user with the parameters of its credentials.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct User {
    /// The name.
    pub name: String,
    /// One entry for each mechanism with which the user can authenticate.
    pub credentials: Vec<Parameters>,
}

impl Client {
    /// Returns all users, sorted. With `only`, returns that user if it exists.
    pub async fn users(&self, only: Option<&str>) -> Result<Vec<User>, ClientError> {
        let named = |name: &str| vec![UserName { name: name.into(), ..Default::default() }];
        let request = DescribeUserScramCredentialsRequest { users: only.map(named) };
        let what = "the users";
        self.retry(what, async || {
            let response = self.call(Target::Any, &request).await?;
            check(|| what.to_owned(), response.error_code, response.error_message.as_deref())?;
            let found = response.results.iter().filter(|result| result.error_code != ErrorCode::ResourceNotFound);
            let mut users = found.map(user).collect::<Result<Vec<_>, _>>()?;
            users.sort_by(|a, b| a.name.cmp(&b.name));
            Ok(users)
        })
        .await
    }

    /// Creates or replaces one credential of a user. Apache Kafka accepts only one for each user in
    /// a request.
    ///
    /// # Panics
    /// If the iterations are 0.
    pub async fn set_password(
        &self,
        user: &str,
        (hash, iterations): Parameters,
        password: &str,
    ) -> Result<(), ClientError> {
        let salt = rt::secret_bytes::<32>();
        let upsertion = ScramCredentialUpsertion {
            name: user.into(),
            mechanism: hash.code(),
            iterations: iterations as i32,
            salt: salt.to_vec().into(),
            salted_password: hash.salt_password(password, &salt, iterations).to_vec().into(),
        };
        self.alter_user(user, AlterUserScramCredentialsRequest { upsertions: vec![upsertion], deletions: Vec::new() })
            .await
    }

    /// Deletes one credential of a user. Succeeds if the credential does not exist, because an
    /// attempt whose response was lost may have deleted it.
    pub async fn delete_credential(&self, user: &str, hash: ScramHash) -> Result<(), ClientError> {
        let deletions = vec![ScramCredentialDeletion { name: user.into(), mechanism: hash.code() }];
        match self.alter_user(user, AlterUserScramCredentialsRequest { deletions, upsertions: Vec::new() }).await {
            Err(error) if error.code() == Some(ErrorCode::ResourceNotFound) => Ok(()),
            altered => altered,
        }
    }

    async fn alter_user(&self, user: &str, request: AlterUserScramCredentialsRequest) -> Result<(), ClientError> {
        let what = format!("user {user}");
        self.retry(&what, async || {
            let response = self.call(Target::Any, &request).await?;
            let result =
                response.results.first().ok_or_else(|| incomplete(ApiKey::AlterUserScramCredentials, &what))?;
            check(|| what.clone(), result.error_code, result.error_message.as_deref())
        })
        .await
    }
}

fn user(result: &DescribeUserScramCredentialsResult) -> Result<User, ClientError> {
    check(|| format!("user {}", result.user), result.error_code, result.error_message.as_deref())?;
    let parameters = |info: &CredentialInfo| {
        let iterations = u32::try_from(info.iterations).ok().filter(|iterations| *iterations > 0);
        ScramHash::from_code(info.mechanism).zip(iterations)
    };
    Ok(User {
        name: result.user.to_string(),
        credentials: result.credential_infos.iter().filter_map(parameters).collect(),
    })
}
