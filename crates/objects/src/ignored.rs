//! Finds options that are valid by themselves, but that the library would not use beside the
//! others. The sentences repeat no value, because a value may be a misplaced secret.

use object_store::aws::AmazonS3ConfigKey as S3Key;
use object_store::azure::AzureConfigKey as AzureKey;

use crate::location::{BucketLocation, CloudProvider, is_true, value_of};

/// Returns a sentence about the first option that has no effect.
pub(crate) fn find(location: &BucketLocation, variables: &[(String, String)]) -> Option<String> {
    let all = location.options_with(variables);
    let (option, reason) = match location.provider {
        CloudProvider::S3 => of_s3(&location.options, &all),
        CloudProvider::Google => None,
        CloudProvider::Azure => of_azure(&location.options, &all),
    }?;
    Some(format!("option {option} has no effect {reason}"))
}

/// Other tools share the environment, so only its options for encryption count as ignored.
fn of_s3(of_url: &[(String, String)], all: &[(String, String)]) -> Option<(&'static str, &'static str)> {
    let named = |options, name: &str| name.parse::<S3Key>().ok().and_then(|key| value_of(options, &key));
    let (encryption, is_express) = (named(all, "server_side_encryption"), is_true(value_of(all, &S3Key::S3Express)));
    let has_endpoint = value_of(all, &S3Key::Endpoint).or(value_of(all, &S3Key::S3Endpoint)).is_some();
    let rules = [
        (
            "sse_kms_key_id",
            named(all, "sse_kms_key_id").is_some() && !matches!(encryption, Some("aws:kms" | "aws:kms:dsse")),
            "without server_side_encryption=aws:kms or aws:kms:dsse",
        ),
        (
            "AWS_SSE_CUSTOMER_KEY_BASE64",
            named(all, "sse_customer_key_base64").is_some() && encryption != Some("sse-c"),
            "without AWS_SERVER_SIDE_ENCRYPTION=sse-c",
        ),
        (
            "sse_bucket_key_enabled",
            named(all, "sse_bucket_key_enabled").is_some_and(|value| match encryption {
                Some(kind) => kind != "aws:kms" && is_true(Some(value)),
                None => true,
            }),
            "without server_side_encryption=aws:kms",
        ),
        (
            "use_dualstack_endpoint",
            is_true(named(of_url, "use_dualstack_endpoint")) && has_endpoint && !is_express,
            "beside an endpoint",
        ),
        (
            "virtual_hosted_style_request",
            named(of_url, "virtual_hosted_style_request") == Some("false") && is_express && !has_endpoint,
            "with s3_express, whose host names contain the bucket",
        ),
        (
            "request_payer",
            is_true(named(of_url, "request_payer")) && is_true(value_of(all, &S3Key::SkipSignature)),
            "with AWS_SKIP_SIGNATURE",
        ),
    ];
    rules.into_iter().find(|(_, is_ignored, _)| *is_ignored).map(|(option, _, reason)| (option, reason))
}

fn of_azure(of_url: &[(String, String)], all: &[(String, String)]) -> Option<(&'static str, &'static str)> {
    let (in_url, has) = (|key| value_of(of_url, &key).is_some(), |key| value_of(all, &key).is_some());
    let is_emulator = is_true(value_of(all, &AzureKey::UseEmulator));
    let is_application = has(AzureKey::ClientId)
        && has(AzureKey::AuthorityId)
        && (has(AzureKey::ClientSecret) || has(AzureKey::FederatedTokenFile));
    // The library takes the first kind of credentials that is complete, in this order.
    let (uses_client, uses_tenant) = match value_of(all, &AzureKey::CredentialType).unwrap_or("auto") {
        _ if is_emulator => (false, false),
        "auto" if has(AzureKey::Token) || has(AzureKey::AccessKey) => (false, false),
        "auto" if is_application => (true, true),
        "auto" => (!has(AzureKey::SasKey) && !is_true(value_of(all, &AzureKey::UseAzureCli)), false),
        "client_secret" | "workload_identity" => (true, true),
        kind => (kind == "managed_identity", false),
    };
    let rules = [
        ("endpoint", in_url(AzureKey::Endpoint) && is_emulator, "with AZURE_STORAGE_USE_EMULATOR"),
        ("client_id", in_url(AzureKey::ClientId) && !uses_client, "beside the other credentials in the environment"),
        (
            "tenant_id",
            in_url(AzureKey::AuthorityId) && !uses_tenant,
            "unless the credentials are a client_id with AZURE_CLIENT_SECRET or AZURE_FEDERATED_TOKEN_FILE",
        ),
    ];
    rules.into_iter().find(|(_, is_ignored, _)| *is_ignored).map(|(option, _, reason)| (option, reason))
}
