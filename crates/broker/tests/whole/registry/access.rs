//! The rights on subjects.

use ailurus_security::acl::Operation::{self, *};
use ailurus_security::acl::{CLUSTER_NAME, ResourceType, codes};
use ailurus_wire::ErrorCode;
use ailurus_wire::describe_acls::DescribeAclsRequest;
use ailurus_wire::incremental_alter_configs::{AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest};
use ailurus_wire::schema_registry::SchemaRegistryRequest;

use super::*;
use crate::user::User;

const SECURED: &[(&str, &str)] = &[
    ON,
    ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
    ("super.users", "User:ANONYMOUS"),
];

async fn call_as(user: &User, request: &str, body: &Value) -> (i16, Value) {
    let (method, target) = request.split_once(' ').unwrap();
    let (method, target) = (method.to_owned().into(), target.to_owned().into());
    let request = SchemaRegistryRequest { method, target, body: body.to_string().into() };
    let response = user.call_until(0, &request, |response| response.error_code == ErrorCode::None).await;
    (response.status, serde_json::from_slice(&response.body).unwrap())
}

#[test]
fn each_route_needs_one_of_its_rights() {
    let readers = &[Read, Write, Delete, Describe, DescribeConfigs, AlterConfigs];
    let routes: [(&str, &[Operation]); 17] = [
        ("GET /schemas/ids/1", &[Read]),
        ("GET /schemas/ids/1/versions", &[Read]),
        ("GET /subjects/s/versions/1", &[Read]),
        ("GET /subjects/s/versions/1/schema", &[Read]),
        ("GET /subjects/s/metadata", &[Read]),
        ("GET /subjects/s/versions", &readers[..4]),
        ("GET /subjects/s/versions/1/referencedby", &readers[..4]),
        ("POST /subjects/s", &[Read, Write]),
        ("POST /compatibility/subjects/s/versions", &[Read, Write]),
        ("POST /subjects/s/versions", &[Write]),
        ("DELETE /subjects/s?permanent=true", &[Delete]),
        ("DELETE /subjects/s/versions/9", &[Delete]),
        ("GET /config/s", readers),
        ("PUT /config/s", &[AlterConfigs]),
        ("PUT /config", &[]),
        ("PUT /mode/s", &[]),
        ("POST /contexts/other/subjects/s/versions", &[]),
    ];
    for operation in *readers {
        let allowed: Vec<_> = routes.iter().map(|(route, rights)| (*route, rights.contains(&operation))).collect();
        let main = async move || {
            let broker = Broker::start(SECURED).await;
            register(&client_of("localhost"), "s", "\"int\"").await;
            let rights = [
                (operation, ResourceType::Subject, "s"),
                (All, ResourceType::Subject, "t"),
                (All, ResourceType::Topic, "*"),
            ];
            let user = User::with(broker, "u", &rights).await;
            for (route, is_allowed) in allowed {
                let (status, answer) = call_as(&user, route, &json!({ "schema": "\"int\"" })).await;
                assert_eq!(status != 403, is_allowed, "{operation}: {route}: {answer}");
            }
        };
        Sim::new(1, SimConfig::default()).run(main).finished();
    }
}

#[test]
fn an_alias_gives_no_right_on_its_subject() {
    with_settings(SECURED, async |broker| {
        let user = User::with(broker, "u", &[(All, ResourceType::Subject, "own")]).await;
        register(&client_of("localhost"), "secret", &record("a")).await;
        assert_eq!(call_as(&user, "PUT /config/own", &json!({ "alias": "secret" })).await.0, 200);
        for request in ["GET /subjects/own/versions/1", "POST /subjects/own/versions", "DELETE /subjects/own"] {
            assert_eq!(call_as(&user, request, &json!({ "schema": record("b") })).await.0, 403, "{request}");
        }
        user.grant(Read, ResourceType::Subject, "secret").await;
        assert_eq!(call_as(&user, "GET /subjects/own/versions/1", &Value::Null).await.1["subject"], "secret");
    });
}

#[test]
fn lists_and_references_show_only_what_a_user_may_see() {
    with_settings(SECURED, async |broker| {
        let user = User::with(broker, "u", &[(Write, ResourceType::Subject, "own")]).await;
        assert_eq!(call_as(&user, "POST /subjects/other/versions", &json!({ "schema": "\"int\"" })).await.0, 403);
        assert!(broker.cluster.local().state().topic("_schemas").is_none(), "a denied request creates nothing");
        for subject in ["own", "secret", ":.hidden:s"] {
            register(&client_of("localhost"), subject, &record("a")).await;
        }
        for (target, shown) in [("/subjects", json!(["own"])), ("/schemas", json!([])), ("/contexts", json!(["."]))] {
            assert_eq!(call_as(&user, &format!("GET {target}"), &Value::Null).await, (200, shown));
        }
        let referring =
            json!({ "schema": "[\"R\"]", "references": [{ "name": "R", "subject": "secret", "version": 1 }] });
        assert_eq!(call_as(&user, "POST /subjects/own/versions", &referring).await.0, 403);
        user.grant(Read, ResourceType::Subject, "secret").await;
        assert_eq!(call_as(&user, "POST /subjects/own/versions", &referring).await.0, 200);
        assert_eq!(call_as(&user, "GET /schemas/ids/1/subjects", &Value::Null).await.1, json!(["own", "secret"]));
        user.grant(AlterConfigs, ResourceType::Cluster, CLUSTER_NAME).await;
        assert_eq!(call_as(&user, "PUT /mode/own", &json!({ "mode": "READONLY" })).await.0, 200);

        user.grant(All, ResourceType::Topic, "*").await;
        let config =
            AlterableConfig { name: "registry.managed".into(), value: Some("false".into()), ..Default::default() };
        let resources =
            vec![AlterConfigsResource { resource_type: 2, resource_name: "_schemas".into(), configs: vec![config] }];
        let altered = user.call(1, &IncrementalAlterConfigsRequest { resources, ..Default::default() }).await;
        assert_eq!(altered.responses[0].error_code, ErrorCode::ClusterAuthorizationFailed);

        // Kafka's tools ask for any type, and fail on one that they do not know.
        for (resource_type_filter, count) in [(codes::ANY, 2), (ResourceType::Subject.code(), 2)] {
            let (pattern_type_filter, operation, permission_type) = (codes::ANY, codes::ANY, codes::ANY);
            let (resource_name_filter, principal_filter, host_filter) = (None, None, None);
            let request = DescribeAclsRequest {
                resource_type_filter,
                resource_name_filter,
                pattern_type_filter,
                principal_filter,
                host_filter,
                operation,
                permission_type,
            };
            assert_eq!(broker.call(3, &request).await.resources.len(), count);
        }
    });
}
