//! Finds the user as whom this client is authenticated.

use ailurus_security::delegation::IDENTITY_QUERY;
use ailurus_security::sasl::{Login, Mechanism};
use ailurus_wire::ErrorCode;
use ailurus_wire::create_delegation_token::{CreatableRenewers, CreateDelegationTokenRequest};

use crate::error::check;
use crate::{Client, ClientError, Target};

/// The users on which the login of a client depends, without `User:`.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ClientIdentity {
    /// The user whose rights the client has. `None` if the brokers do not tell it.
    pub user: Option<String>,
    /// The other user who has requested the client's delegation token. Only Ailurus tells it.
    pub token_requester: Option<String>,
}

impl Client {
    /// Returns the identity of this client. Tokens, tickets and certificates get their users from
    /// the brokers, so these are asked. The request needs no right and changes nothing.
    pub async fn identity(&self) -> Result<ClientIdentity, ClientError> {
        let security = &self.config().security;
        let user = match &security.login {
            Some(login) if names_its_user(login) => login.expose().0,
            None if security.tls.is_none() => "ANONYMOUS",
            _ => return self.retry("the user of this client", async || self.ask_identity().await).await,
        };
        Ok(ClientIdentity { user: Some(user.to_owned()), token_requester: None })
    }

    async fn ask_identity(&self) -> Result<ClientIdentity, ClientError> {
        let renewer = CreatableRenewers { principal_type: IDENTITY_QUERY.into(), principal_name: "self".into() };
        // The token would expire at once if a broker accepted the renewer.
        let request =
            CreateDelegationTokenRequest { renewers: vec![renewer], max_lifetime_ms: 1, ..Default::default() };
        let refusal = match self.call(Target::Any, &request).await {
            Err(ClientError::Unsupported { .. }) => return Ok(ClientIdentity::default()),
            response => response?,
        };
        if let Err(error) = check(|| "the user of this client".to_owned(), refusal.error_code, None)
            && error.is_retriable()
        {
            return Err(error);
        }
        // Kafka's general error response names the anonymous user, whoever the client is.
        let is_known = |name: &str| !name.is_empty() && (name != "ANONYMOUS" || is_about_login(refusal.error_code));
        let named = |kind: &str, name: &str| (kind == "User" && is_known(name)).then(|| name.to_owned());
        let user = named(&refusal.principal_type, &refusal.principal_name);
        let requester = named(&refusal.token_requester_principal_type, &refusal.token_requester_principal_name);
        Ok(ClientIdentity { token_requester: requester.filter(|it| Some(it) != user.as_ref()), user })
    }
}

/// Returns whether the broker has looked at the client's login before it has refused the query.
fn is_about_login(code: ErrorCode) -> bool {
    matches!(code, ErrorCode::InvalidPrincipalType | ErrorCode::DelegationTokenRequestNotAllowed)
}

fn names_its_user(login: &Login) -> bool {
    matches!(login.mechanism(), Mechanism::Plain | Mechanism::ScramSha256 | Mechanism::ScramSha512)
        && !login.is_delegation_token()
}
