//! The functions of other crates with which tokens are obtained.

use ailurus_rt::LocalBoxFuture;
use ailurus_security::login::{IssuerRequest, IssuerResponse};

/// The id, the secret and the session token of keys for AWS.
type AwsKeyParts = (String, String, Option<String>);

/// The functions that a program provides for its sources of tokens. A simulation brings its own.
/// None of them may block the shard, and their errors have no secrets.
#[derive(Clone, Copy)]
pub struct BearerEffects {
    /// Sends an HTTP request.
    pub ask_issuer: fn(IssuerRequest) -> LocalBoxFuture<Result<IssuerResponse, String>>,
    /// Returns the keys that AWS gives to this machine. The argument is the region of STS.
    pub machine_keys: fn(String) -> LocalBoxFuture<Result<AwsKeyParts, String>>,
    /// Returns the value of an environment variable.
    pub variable: fn(&str) -> Option<String>,
    /// Returns the text in the bytes of a file.
    pub decode: fn(&[u8]) -> Result<String, String>,
    /// Reports the first of a series of failed renewals.
    pub warn: fn(&str),
}
