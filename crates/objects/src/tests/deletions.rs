//! Tests of deletions in buckets, and of the copies that they leave.

use ailurus_rt::ObjectStoreError::{Denied, Unavailable};

use super::buckets::{MockServer, refusal, response};
use super::run;
use crate::{KeptCopies, SILENCE_MAX};

fn names(count: usize) -> Vec<String> {
    (0..count).map(|number| number.to_string()).collect()
}

/// Returns the response of S3 to a bulk deletion.
fn bulk(deleted: impl IntoIterator<Item = usize>, refused: Option<&str>) -> String {
    let deleted = deleted.into_iter().map(|key| format!("<Deleted><Key>pre/{key}</Key></Deleted>"));
    let refused =
        refused.map(|key| format!("<Error><Key>{key}</Key><Code>AccessDenied</Code><Message>No</Message></Error>"));
    response(200, "", &format!("<DeleteResult>{}</DeleteResult>", deleted.chain(refused).collect::<String>()))
}

fn methods(server: &MockServer) -> Vec<String> {
    server.requests().iter().map(|request| request.split(' ').next().unwrap().to_owned()).collect()
}

#[test]
fn deletions_are_sent_in_bulk_and_continue_after_a_refusal() {
    run(async || {
        let denied = Err(Denied("AccessDenied".into()));
        for (first, expected) in [(bulk(0..1000, None), Ok(())), (bulk(1..1000, Some("pre/0")), denied)] {
            let server = MockServer::start([first, bulk([1000], None)]);
            assert_eq!(server.store("s3").delete(names(1001)).await, expected);
            assert_eq!(methods(&server), ["POST"; 2]);
        }
    });
}

#[test]
fn azure_gets_one_request_for_each_object() {
    run(async || {
        let server = MockServer::start(
            [vec![refusal(409, "BlobImmutableDueToPolicy")], vec![response(202, "", ""); 49]].concat(),
        );
        let expected = Unavailable("409 Conflict (BlobImmutableDueToPolicy)".into());
        assert_eq!(server.store("az").delete(names(50)).await, Err(expected));
        assert_eq!(methods(&server), ["DELETE"; 50]);
        assert!(
            server
                .requests()
                .iter()
                .any(|request| request.starts_with("DELETE /bucket/pre/49?") && request.contains("sig="))
        );
    });
}

#[test]
fn a_deletion_without_confirmation_is_checked() {
    run(async || {
        for (scheme, answer) in [
            ("s3", response(404, "", "no such path")),
            ("gs", response(404, "", "no such path")),
            ("az", response(404, "", "no such path")),
            ("s3", bulk([], None)),
            ("s3", bulk([7], Some("other"))),
        ] {
            for status in [200, 404] {
                let server = MockServer::start([answer.clone(), response(status, "", "")]);
                let result = server.store(scheme).delete(names(1)).await;
                assert_eq!(result.is_ok(), status == 404, "{scheme}: {result:?}");
                assert_eq!(methods(&server)[1..], ["HEAD"], "{scheme}");
            }
        }
    });
}

#[test]
fn versions_and_soft_deletion_are_found() {
    run(async || {
        let (with, json) = (|header: &str| response(200, header, ""), |body| response(200, "", body));
        let (none, one) = (json("{}"), json(r#"{"items":[{"generation":"1"}]}"#));
        for (scheme, responses, has_versions, has_soft_deletion, is_unknown) in [
            ("s3", vec![with("x-amz-version-id: null\r\n")], false, false, false),
            ("s3", vec![with("x-amz-version-id: 3\r\n")], true, false, false),
            (
                "az",
                vec![with("x-ms-version-id: 3\r\n"), with("x-ms-delete-type-permanent: true\r\n")],
                true,
                false,
                false,
            ),
            ("az", vec![with(""), with("x-ms-delete-type-permanent: false\r\n")], false, true, false),
            ("gs", vec![with(""), one.clone(), refusal(400, "invalid")], true, false, false),
            ("gs", vec![with(""), none.clone(), one], false, true, false),
            ("gs", vec![with(""), none, refusal(403, "forbidden")], false, false, true),
        ] {
            let inspector = MockServer::start(responses).inspector(scheme, SILENCE_MAX);
            inspector.store().put("a".into(), vec!["x".into()]).await.unwrap();
            if scheme == "az" {
                inspector.store().delete(vec!["a".into()]).await.unwrap();
            }
            let unknown = is_unknown.then(|| "403 Forbidden (forbidden)".to_owned());
            assert_eq!(
                inspector.kept_copies("a".into()).await,
                KeptCopies { has_versions, has_soft_deletion, unknown }
            );
        }
    });
}
