//! Handles requests about the SCRAM credentials of users.

use ailurus_wire::ErrorCode;
use ailurus_wire::describe_user_scram_credentials::{
    DescribeUserScramCredentialsRequest, DescribeUserScramCredentialsResponse, DescribeUserScramCredentialsResult,
    UserName,
};

use crate::entries::{once, repeated};
use crate::request::Request;

pub(crate) async fn describe_user_scram_credentials(
    _: &mut Request,
    body: DescribeUserScramCredentialsRequest,
) -> DescribeUserScramCredentialsResponse {
    let users = body.users.unwrap_or_default();
    let twice = repeated(users.iter().map(|user| user.name.clone()));
    let unknown = |UserName { name: user }| {
        let (error_code, text) = match twice.contains(&user) {
            true => (ErrorCode::DuplicateResource, "is named more than once"),
            false => (ErrorCode::ResourceNotFound, "has no SCRAM credentials"),
        };
        let error_message = Some(format!("user '{user}' {text}").into());
        DescribeUserScramCredentialsResult { user, error_code, error_message, ..Default::default() }
    };
    let results = once(users, |user| user.name.clone()).into_iter().map(unknown).collect();
    DescribeUserScramCredentialsResponse { results, ..Default::default() }
}
