//! Handles requests about the SCRAM credentials of users (KIP-554).

use ailurus_base::HashMap;
use ailurus_rt as rt;
use ailurus_security::NameLimit;
use ailurus_security::acl::Operation;
use ailurus_security::users::{self, Credential, DecoyKey, ScramHash, Users};
use ailurus_security::{SecurityCommand, SecurityRefusal};
use ailurus_wire::alter_user_scram_credentials::{
    AlterUserScramCredentialsRequest, AlterUserScramCredentialsResponse, AlterUserScramCredentialsResult,
    ScramCredentialUpsertion,
};
use ailurus_wire::describe_user_scram_credentials::{
    CredentialCandidate, CredentialInfo, DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse,
    DescribeUserScramCredentialsResult,
};
use ailurus_wire::{ErrorCode, Str};

use ailurus_kafka::request::RequestContext;
use ailurus_kafka::request::duplicates::{once, repeated};

/// Number of users in one command to the controller. It keeps an entry of its log below 300 KiB.
const USERS_PER_COMMAND: usize = 250;

/// An error code with its message. Messages do not repeat the user's name, which may be long.
type Refused = (ErrorCode, Str);

pub(crate) async fn describe_user_scram_credentials(
    request: &mut RequestContext,
    body: DescribeUserScramCredentialsRequest,
) -> DescribeUserScramCredentialsResponse {
    if !request.allows_cluster(Operation::Describe) {
        let error_code = ErrorCode::ClusterAuthorizationFailed;
        return DescribeUserScramCredentialsResponse { error_code, error_message: None, ..Default::default() };
    }
    let asked = body.users.unwrap_or_default();
    let mut names: Vec<Str> = asked.iter().map(|user| user.name.clone()).collect();
    let mut candidates: HashMap<Str, Vec<CredentialCandidate>> =
        asked.into_iter().filter(|user| !user.candidates.is_empty()).map(|user| (user.name, user.candidates)).collect();
    // A comparison tests a guess, so it needs the right that could also replace the password.
    if !candidates.is_empty() && !request.allows_cluster(Operation::Alter) {
        candidates.clear();
    }
    let state = request.cluster().state();
    let users = state.security().users();
    if names.is_empty() {
        names = users.names().map(Str::from).collect();
    }
    let twice = repeated(names.iter().cloned());
    let describe = |user: Str| {
        let candidates = candidates.get(&user).map_or(&[][..], Vec::as_slice);
        let (credential_infos, refused) = match credential_infos(users, &user, candidates, twice.contains(&user)) {
            Ok(infos) => (infos, None),
            Err(refused) => (Vec::new(), Some(refused)),
        };
        let (error_code, error_message) = error_fields(refused);
        DescribeUserScramCredentialsResult { user, error_code, error_message, credential_infos }
    };
    let results = once(names, Str::clone).into_iter().map(describe).collect();
    DescribeUserScramCredentialsResponse { results, error_message: None, ..Default::default() }
}

fn credential_infos(
    users: &Users,
    user: &str,
    candidates: &[CredentialCandidate],
    is_repeated: bool,
) -> Result<Vec<CredentialInfo>, Refused> {
    let info = |of: &Credential| {
        let candidate = candidates.iter().find(|candidate| candidate.mechanism == of.hash().code());
        CredentialInfo {
            mechanism: of.hash().code(),
            iterations: of.iterations() as i32,
            salt: candidate.map(|_| of.salt().to_vec().into()).unwrap_or_default(),
            is_equal: candidate.is_some_and(|candidate| of.has_stored_key(&candidate.stored_key)),
        }
    };
    match users.credentials(user) {
        _ if is_repeated => Err(refused(ErrorCode::DuplicateResource, "the user is named more than once")),
        [] => Err(refused(ErrorCode::ResourceNotFound, "the user has no SCRAM credentials")),
        credentials => Ok(credentials.iter().map(info).collect()),
    }
}

/// Changes the credentials of each user as a whole or not at all.
pub(crate) async fn alter_user_scram_credentials(
    request: &mut RequestContext,
    body: AlterUserScramCredentialsRequest,
) -> AlterUserScramCredentialsResponse {
    let is_allowed = request.allows_cluster(Operation::Alter);
    let mut results = Vec::new();
    for part in by_user(&body).chunks(USERS_PER_COMMAND) {
        let refusals = match is_allowed {
            true => alter(request, part).await,
            false => {
                vec![Some(refused(ErrorCode::ClusterAuthorizationFailed, "Alter on the cluster is needed")); part.len()]
            }
        };
        results.extend(part.iter().zip(refusals).map(|((user, _), refused)| {
            let (error_code, error_message) = error_fields(refused);
            AlterUserScramCredentialsResult { user: user.clone(), error_code, error_message }
        }));
        rt::yield_if_needed().await;
    }
    AlterUserScramCredentialsResponse { results, ..Default::default() }
}

/// The code of a mechanism, and the new credential for it. Without one, the credential is deleted.
type CredentialAlteration<'a> = (i8, Option<&'a ScramCredentialUpsertion>);

/// Returns the alterations of each user, in the order in which the request first names the users.
fn by_user(body: &AlterUserScramCredentialsRequest) -> Vec<(Str, Vec<CredentialAlteration<'_>>)> {
    let deletions = body.deletions.iter().map(|deletion| (&deletion.name, (deletion.mechanism, None)));
    let upsertions = body.upsertions.iter().map(|new| (&new.name, (new.mechanism, Some(new))));
    let (mut users, mut places) = (Vec::new(), HashMap::default());
    for (user, alteration) in deletions.chain(upsertions) {
        let place = *places.entry(user).or_insert_with(|| {
            users.push((user.clone(), Vec::new()));
            users.len() - 1
        });
        users[place].1.push(alteration);
    }
    users
}

/// Carries out the alterations, and returns the refusal of each user, if there is one.
async fn alter(request: &RequestContext, users: &[(Str, Vec<CredentialAlteration<'_>>)]) -> Vec<Option<Refused>> {
    let checked: Vec<_> =
        users.iter().map(|(user, alterations)| command(user, alterations, request.shard().name_limit())).collect();
    let commands = checked.iter().flatten().cloned().map(SecurityCommand::User).collect();
    let mut decided = request.submit_security(commands).await.into_iter();
    let mut next = || decided.next().unwrap_or(Err(SecurityRefusal::Unavailable)).err().map(translate);
    checked.into_iter().map(|checked| checked.err().or_else(&mut next)).collect()
}

fn command(
    user: &str,
    alterations: &[CredentialAlteration<'_>],
    names: NameLimit,
) -> Result<users::UserAlteration, Refused> {
    users::check_name(user, names).map_err(translate)?;
    let (mut set, mut remove) = (Vec::<Credential>::new(), Vec::new());
    for (mechanism, new) in alterations {
        let hash = ScramHash::from_code(*mechanism);
        let hash = hash.ok_or(refused(ErrorCode::UnsupportedSaslMechanism, "the SCRAM mechanism is unknown"))?;
        // KIP-554 allows one alteration for each mechanism, and all of the same kind.
        let is_mixed = if new.is_some() { !remove.is_empty() } else { !set.is_empty() };
        if is_mixed || remove.contains(&hash) || set.iter().any(|credential| credential.hash() == hash) {
            return Err(refused(ErrorCode::DuplicateResource, "the request alters the user more than once"));
        }
        match new {
            Some(new) => {
                let iterations = u32::try_from(new.iterations).unwrap_or(0);
                let credential = Credential::checked(hash, iterations, &new.salt, &new.salted_password);
                set.push(credential.map_err(translate)?);
            }
            None => remove.push(hash),
        }
    }
    let decoy_key = DecoyKey(rt::secret_bytes());
    Ok(users::UserAlteration { user: user.to_owned(), set, remove, only_as_first: false, decoy_key })
}

fn translate(refusal: SecurityRefusal) -> Refused {
    let code = match refusal {
        SecurityRefusal::Invalid(_) => ErrorCode::UnacceptableCredential,
        SecurityRefusal::NotFound(_) => ErrorCode::ResourceNotFound,
        SecurityRefusal::Full(_) => ErrorCode::PolicyViolation,
        SecurityRefusal::Unavailable => ErrorCode::RequestTimedOut,
    };
    (code, refusal.to_string().into())
}

fn refused(code: ErrorCode, message: &'static str) -> Refused {
    (code, Str::from_static(message))
}

fn error_fields(refused: Option<Refused>) -> (ErrorCode, Option<Str>) {
    refused.map_or((ErrorCode::None, None), |(code, message)| (code, Some(message)))
}
