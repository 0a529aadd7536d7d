//! Tests of the requests that manage ACLs and roles, and of the settings of the authorizer.

use ailurus_wire::ErrorCode;
use ailurus_wire::alter_roles::AlterRolesRequest;
use ailurus_wire::create_acls::{AclCreation, CreateAclsRequest};
use ailurus_wire::delete_acls::{DeleteAclsFilter, DeleteAclsRequest};
use ailurus_wire::describe_acls::DescribeAclsRequest;
use ailurus_wire::describe_roles::DescribeRolesRequest;
use ailurus_wire::explain_access::ExplainAccessRequest;
use ailurus_wire::incremental_alter_configs::{AlterConfigsResource, AlterableConfig, IncrementalAlterConfigsRequest};
use ailurus_wire::metadata::MetadataRequest;

use super::cluster::metadata;
use super::trio::{call, on_three};
use super::user::User;
use super::{Broker, on_shards_with};

const AUTHORIZER: (&str, &str) = ("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer");
const AS_SUPER_USER: &[(&str, &str)] = &[AUTHORIZER, ("super.users", "User:ANONYMOUS")];

/// Returns an ACL that allows `User:a` to read a topic.
fn reading(topic: &str) -> AclCreation {
    AclCreation {
        resource_type: 2,
        resource_name: topic.into(),
        resource_pattern_type: 3,
        principal: "User:a".into(),
        host: "*".into(),
        operation: 3,
        permission_type: 3,
    }
}

fn prefixed(prefix: &str) -> AclCreation {
    AclCreation { resource_pattern_type: 4, ..reading(prefix) }
}

fn filter(pattern_type_filter: i8, name: Option<&str>) -> DeleteAclsFilter {
    DeleteAclsFilter {
        resource_type_filter: 1,
        resource_name_filter: name.map(Into::into),
        pattern_type_filter,
        principal_filter: None,
        host_filter: None,
        operation: 1,
        permission_type: 1,
    }
}

impl Broker {
    async fn create_acls(self, version: i16, creations: Vec<AclCreation>) -> Vec<ErrorCode> {
        let results = self.call(version, &CreateAclsRequest { creations }).await.results;
        results.iter().map(|result| result.error_code).collect()
    }

    /// Returns the names in the ACLs that match the topic `name`, with the number of their ACLs.
    async fn matching_acls(self, version: i16, name: Option<&str>) -> Result<Vec<(String, usize)>, ErrorCode> {
        let request = DescribeAclsRequest {
            resource_type_filter: 2,
            resource_name_filter: name.map(Into::into),
            pattern_type_filter: 2,
            principal_filter: None,
            host_filter: None,
            operation: 1,
            permission_type: 1,
        };
        let response = self.call(version, &request).await;
        let found = response.resources.iter().map(|it| (it.resource_name.to_string(), it.acls.len())).collect();
        if response.error_code == ErrorCode::None { Ok(found) } else { Err(response.error_code) }
    }

    /// Returns the error of each filter, and the number of ACLs that it has deleted.
    async fn delete_acls(self, version: i16, filters: Vec<DeleteAclsFilter>) -> Vec<(ErrorCode, usize)> {
        let results = self.call(version, &DeleteAclsRequest { filters }).await.filter_results;
        assert!(results.iter().flat_map(|it| &it.matching_acls).all(|acl| acl.error_code == ErrorCode::None));
        results.iter().map(|result| (result.error_code, result.matching_acls.len())).collect()
    }
}

#[test]
fn acls_are_created_described_and_deleted_in_each_version() {
    on_shards_with(2, AS_SUPER_USER, async |broker| {
        for version in 1..=3 {
            let denial = AclCreation { permission_type: 2, ..reading("orders") };
            let acls = vec![reading("orders"), reading("orders"), denial, prefixed("ord"), reading("*"), reading("x")];
            assert_eq!(broker.create_acls(version, acls).await, [ErrorCode::None; 6]);
            let expected = [("*", 1), ("ord", 1), ("orders", 2)].map(|(name, count)| (name.to_owned(), count));
            assert_eq!(broker.matching_acls(version, Some("orders")).await.unwrap(), expected);

            let filters =
                vec![filter(3, Some("orders")), filter(9, None), filter(2, Some("orders")), filter(4, Some("x"))];
            let expected =
                [(ErrorCode::None, 2), (ErrorCode::InvalidRequest, 0), (ErrorCode::None, 4), (ErrorCode::None, 0)];
            assert_eq!(broker.delete_acls(version, filters).await, expected);
            assert_eq!(broker.matching_acls(version, None).await.unwrap(), [("x".to_owned(), 1)]);
        }
    });
}

#[test]
fn a_malformed_acl_is_refused_and_the_others_are_created() {
    on_shards_with(1, AS_SUPER_USER, async |broker| {
        for malformed in [
            reading(""),
            reading(&"n".repeat(30_000)),
            AclCreation { resource_type: 1, ..reading("t") },
            AclCreation { resource_type: 4, ..reading("t") },
            AclCreation { resource_pattern_type: 2, ..reading("t") },
            AclCreation { operation: 1, ..reading("t") },
            AclCreation { operation: 99, ..reading("t") },
            AclCreation { permission_type: 1, ..reading("t") },
            AclCreation { principal: "a".into(), ..reading("t") },
            AclCreation { host: "10.0.0.0/99".into(), ..reading("t") },
        ] {
            let errors = broker.create_acls(3, vec![malformed, reading("good")]).await;
            assert_eq!(errors, [ErrorCode::InvalidRequest, ErrorCode::None]);
        }
        assert_eq!(broker.matching_acls(3, None).await.unwrap(), [("good".to_owned(), 1)]);
    });
}

#[test]
fn a_request_may_need_several_commands_but_is_limited() {
    on_shards_with(1, AS_SUPER_USER, async |broker| {
        let acls = (0..600).map(|number| reading(&format!("t{number}"))).collect();
        assert_eq!(broker.create_acls(3, acls).await, [ErrorCode::None; 600]);
        assert_eq!(broker.create_acls(3, vec![reading("x"); 10_001]).await, [ErrorCode::PolicyViolation; 10_001]);
        let results = broker.delete_acls(3, vec![filter(1, None); 17]).await;
        assert_eq!(results[15..], [(ErrorCode::None, 600), (ErrorCode::InvalidRequest, 0)]);
        assert_eq!(broker.matching_acls(3, None).await.unwrap(), []);
    });
}

const WITH_LITTLE_MEMORY: &[(&str, &str)] =
    &[AUTHORIZER, ("super.users", "User:ANONYMOUS"), ("memory.bytes", "33554432")];

#[test]
fn acls_are_limited_by_the_memory_of_the_broker() {
    on_shards_with(1, WITH_LITTLE_MEMORY, async |broker| {
        let errors = broker.create_acls(3, (0..1100).map(|number| reading(&format!("t{number}"))).collect()).await;
        assert_eq!((errors[900], errors[1099]), (ErrorCode::None, ErrorCode::PolicyViolation));
        broker.delete_acls(3, vec![filter(3, Some("t900"))]).await;
        assert_eq!(broker.create_acls(3, vec![reading("x")]).await, [ErrorCode::None]);
    });
}

#[test]
fn the_denials_of_a_request_are_stored_before_the_acls_that_allow() {
    on_shards_with(1, WITH_LITTLE_MEMORY, async |broker| {
        let denial = AclCreation { permission_type: 2, ..reading("t0-secret") };
        let acls = (0..1100).map(|number| prefixed(&format!("t{number}"))).chain([denial]).collect();
        let errors = broker.create_acls(3, acls).await;
        assert_eq!(errors[1099..], [ErrorCode::PolicyViolation, ErrorCode::None]);

        // The free memory suffices for the grant, but not for the denial with its host.
        broker.delete_acls(3, vec![filter(4, Some("t900"))]).await;
        let denial = AclCreation { permission_type: 2, host: "10.0.0.1".into(), ..reading("t900-secret") };
        assert_eq!(broker.create_acls(3, vec![prefixed("t900"), denial]).await, [ErrorCode::PolicyViolation; 2]);
        assert_eq!(broker.create_acls(3, vec![prefixed("t900")]).await, [ErrorCode::None]);
    });
}

#[test]
fn members_have_the_rights_of_their_role() {
    on_shards_with(2, AS_SUPER_USER, async |broker| {
        broker.create_acls(3, vec![AclCreation { principal: "Role:r".into(), ..prefixed("ord") }]).await;
        let admin = User::with(broker, "ANONYMOUS", &[]).await;
        let alter = async |added: &[&str], removed: &[&str]| {
            let [added, removed] = [added, removed].map(|members| members.iter().map(|it| (*it).into()).collect());
            admin.call(0, &AlterRolesRequest { role: "r".into(), added, removed }).await.error_code
        };
        let question = ExplainAccessRequest {
            principal: "User:b".into(),
            host: "::1".into(),
            operation: 8,
            resource_type: 2,
            resource_name: "orders".into(),
        };
        assert_eq!(alter(&["User:b", "c"], &[]).await, ErrorCode::InvalidRequest);
        assert!(!admin.call(0, &question).await.is_allowed);

        assert_eq!(alter(&["User:b", "User:c"], &[]).await, ErrorCode::None);
        let answer = admin.call(0, &question).await;
        assert_eq!(&*answer.reason, "an ACL says: allow Role:r from * to Read on Topic:PREFIXED:ord");
        assert_eq!((answer.is_allowed, answer.roles), (true, vec!["r".into()]));

        assert_eq!(alter(&[], &["User:b"]).await, ErrorCode::None);
        assert!(!admin.call(0, &question).await.is_allowed);
        let roles = admin.call(0, &DescribeRolesRequest::default()).await.roles;
        assert_eq!((roles.len(), &*roles[0].name, &*roles[0].members[0]), (1, "r", "User:c"));
    });
}

#[test]
fn denials_are_only_counted_until_the_mode_is_changed() {
    on_shards_with(1, &[AUTHORIZER, ("authorizer.mode", "observe")], async |broker| {
        let counts = || {
            let counts = broker.shards.local().denial_counts();
            [counts.observed, counts.enforced].map(|by_type| by_type.iter().sum::<u64>())
        };
        assert_eq!(broker.matching_acls(3, None).await, Ok(vec![]));
        assert_eq!(counts(), [1, 0]);

        let config =
            AlterableConfig { name: "authorizer.mode".into(), value: Some("enforce".into()), ..Default::default() };
        let resources =
            vec![AlterConfigsResource { resource_type: 4, resource_name: "".into(), configs: vec![config] }];
        let response = broker.call(1, &IncrementalAlterConfigsRequest { resources, ..Default::default() }).await;
        assert_eq!(response.responses[0].error_code, ErrorCode::None);
        assert_eq!(broker.matching_acls(3, None).await, Err(ErrorCode::ClusterAuthorizationFailed));
        assert_eq!(counts()[1], 1);
    });
}

#[test]
fn each_broker_applies_a_change_before_it_responds() {
    on_three(&[AUTHORIZER, ("allow.everyone.if.no.acl.found", "true")], async |_| {
        for broker in 1..=3 {
            let describe = MetadataRequest { allow_auto_topic_creation: false, ..metadata(&["t"]) };
            let error = async || call(broker, 12, &describe).await.topics[0].error_code;
            // The longest texts make the longest messages between brokers.
            let long = |number| AclCreation {
                principal: format!("User:{number:01019}").into(),
                host: "h".repeat(255).into(),
                ..reading(&"n".repeat(512))
            };
            let creations = (0..300).map(long).chain([reading("t")]).collect();
            let results = call(broker, 3, &CreateAclsRequest { creations }).await.results;
            let failure = results.iter().find(|result| result.error_code != ErrorCode::None);
            assert!(failure.is_none(), "broker {broker}: {failure:?}");
            assert_eq!(error().await, ErrorCode::TopicAuthorizationFailed);
            call(broker, 3, &DeleteAclsRequest { filters: vec![filter(1, None)] }).await;
            assert_eq!(error().await, ErrorCode::UnknownTopicOrPartition);
        }
    });
}
