//! Tests of the URLs of stores.

use super::buckets::variables;
use crate::check_with;

#[test]
fn usual_urls_are_accepted() {
    for url in [
        "s3://events",
        "s3://events/",
        "s3://my.events/a/b_c/env=prod/",
        "s3://events/a?endpoint=http://127.0.0.1:9000&region=x",
        "s3://events?server_side_encryption=aws:kms&sse_kms_key_id=arn:aws:kms:eu-west-1:1:key/a-b",
        "gs://events/a?endpoint=https%3A%2F%2F%5B::1%5D",
        "az://events/a?account_name=b",
        "file:///var/lib/a%20b/",
    ] {
        assert_eq!(check_with(url, &[]), Ok(None), "{url}");
    }
}

#[test]
fn refusals_give_the_reason_and_repeat_nothing() {
    for (url, reason) in [
        ("", "expected s3://"),
        ("https://HIDDEN", "expected s3://"),
        ("s3://", "name of a bucket"),
        ("s3://HIDDEN:9000/a", "?endpoint="),
        ("s3://id:HIDDEN@events/a", "credentials"),
        ("s3://id:HIDDEN/HIDDEN@events/a", "credentials"),
        ("s3://events/a//HIDDEN", "the prefix"),
        ("s3://events/../HIDDEN", "the prefix"),
        ("s3://events?aws_secret_access_key=HIDDEN", "credentials"),
        ("az://events?sig=HIDDEN", "credentials"),
        ("s3://events?endpoint=http://id:HIDDEN@127.0.0.1", "credentials"),
        ("s3://events?endpoint=HIDDEN:9000", "expected http://"),
        ("s3://events?HIDDEN", "unknown option"),
        ("gs://events?region=HIDDEN", "unknown option"),
        ("s3://events?allow_http=HIDDEN", "true or false"),
        ("s3://events?region=a&region=HIDDEN", "twice"),
        ("file://HIDDEN/a", "three slashes"),
        ("file:///", "absolute path"),
        ("file:///a?HIDDEN", "no options"),
    ] {
        let error = check_with(url, &[]).unwrap_err();
        assert!(error.contains(reason) && !error.contains("HIDDEN"), "{url}: {error}");
    }
}

#[test]
fn options_without_effect_are_named() {
    let (key, secret) = (("AZURE_STORAGE_ACCOUNT_KEY", "a"), ("AZURE_CLIENT_SECRET", "a"));
    for (url, environment, ignored) in [
        ("s3://b?sse_kms_key_id=HIDDEN", &[][..], Some("sse_kms_key_id")),
        ("s3://b?sse_kms_key_id=HIDDEN&server_side_encryption=AES256", &[], Some("sse_kms_key_id")),
        ("s3://b?sse_kms_key_id=HIDDEN", &[("AWS_SERVER_SIDE_ENCRYPTION", "aws:kms")], None),
        ("s3://b", &[("AWS_SSE_KMS_KEY_ID", "HIDDEN")], Some("sse_kms_key_id")),
        ("s3://b", &[("AWS_SSE_CUSTOMER_KEY_BASE64", "HIDDEN")], Some("AWS_SSE_CUSTOMER_KEY_BASE64")),
        ("s3://b", &[("AWS_SSE_CUSTOMER_KEY_BASE64", "a"), ("AWS_SERVER_SIDE_ENCRYPTION", "sse-c")], None),
        ("s3://b?sse_bucket_key_enabled=false", &[], Some("sse_bucket_key_enabled")),
        ("s3://b?sse_bucket_key_enabled=true&server_side_encryption=AES256", &[], Some("sse_bucket_key_enabled")),
        ("s3://b?sse_bucket_key_enabled=true&server_side_encryption=aws:kms", &[], None),
        ("s3://b?use_dualstack_endpoint=true", &[], None),
        ("s3://b?use_dualstack_endpoint=true&endpoint=https://HIDDEN", &[], Some("use_dualstack_endpoint")),
        ("s3://b?use_dualstack_endpoint=true", &[("AWS_ENDPOINT_URL", "https://a")], Some("use_dualstack_endpoint")),
        ("s3://b?s3_express=true&virtual_hosted_style_request=false", &[], Some("virtual_hosted_style_request")),
        ("s3://b?request_payer=true", &[("AWS_SKIP_SIGNATURE", "true")], Some("request_payer")),
        ("az://b?client_id=HIDDEN", &[], None),
        ("az://b?client_id=HIDDEN", &[key], Some("client_id")),
        ("az://b?client_id=a&tenant_id=HIDDEN", &[], Some("tenant_id")),
        ("az://b?client_id=a&tenant_id=HIDDEN", &[secret], None),
        ("az://b?endpoint=https://HIDDEN", &[("AZURE_STORAGE_USE_EMULATOR", "true")], Some("endpoint")),
    ] {
        let sentence = check_with(url, &variables(environment)).unwrap();
        assert_eq!(sentence.as_ref().and_then(|it| it.split(' ').nth(1)), ignored, "{url}");
        assert!(!sentence.is_some_and(|it| it.contains("HIDDEN")), "{url}");
    }
}
