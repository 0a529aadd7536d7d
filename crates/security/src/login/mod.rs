//! The logins of the command line and of mirrors: what a client's properties ask for, and the
//! messages with which it obtains bearer tokens. The crate `client` sends these messages.
//!
//! Invariant: no error quotes a secret, a file with tokens, or the text of an issuer.
//!
//! Reading order:
//! - [`names`]: the properties; `plan`: their meaning; `token`: a token and its lifetime.
//! - `issuer`: the client credentials of OAuth.
//! - `aws`: IAM of Amazon MSK, with `signature` and `profile`.

mod aws;
mod issuer;
pub mod names;
mod plan;
mod profile;
mod signature;
#[cfg(test)]
mod tests;
mod token;

pub use aws::{AwsIdentity, AwsRole, check_region, msk_token, region_of_host};
pub use issuer::{IssuerClient, IssuerRequest, IssuerResponse, percent_encoded};
pub use plan::{BearerSource, LoginError, LoginPlan, file_of_url, uses_iam, uses_kerberos};
pub use profile::{AwsProfile, AwsProfiles};
pub use signature::{AwsHttpRequest, AwsKeys};
pub use token::BearerToken;
