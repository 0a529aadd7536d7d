//! Tests of the URLs of stores.

use crate::check_url;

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
        assert_eq!(check_url(url), Ok(()), "{url}");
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
        let error = check_url(url).unwrap_err();
        assert!(error.contains(reason) && !error.contains("HIDDEN"), "{url}: {error}");
    }
}
