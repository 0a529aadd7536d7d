//! Administers ACLs and roles.

use ailurus_security::acl::{Acl, AclFilter, Caller, Operation, ResourceType, codes};
use ailurus_wire::alter_roles::AlterRolesRequest;
use ailurus_wire::api_versions::ApiVersionsRequest;
use ailurus_wire::create_acls::{AclCreation, CreateAclsRequest};
use ailurus_wire::delete_acls::{DeleteAclsFilter, DeleteAclsRequest};
use ailurus_wire::describe_acls::{AclDescription, DescribeAclsRequest, DescribeAclsResource};
use ailurus_wire::describe_roles::{DescribeRolesRequest, DescribedRole};
use ailurus_wire::explain_access::{ExplainAccessRequest, ExplainAccessResponse};
use ailurus_wire::{ApiKey, ErrorCode};

use crate::client::{Client, Target, incomplete};
use crate::error::{ClientError, check};

/// Maximum number of ACLs or members in one request. Brokers accept ten times as many.
const ENTRIES_MAX: usize = 1000;

impl Client {
    /// Returns the ACLs that `filter` selects, in their order.
    pub async fn describe_acls(&self, filter: AclFilter<'_>) -> Result<Vec<Acl>, ClientError> {
        let mut acls = self.describe_acls_once(filter).await?;
        // For brokers, any type means any of Kafka's types.
        if filter.resource_type.is_none() {
            match self.describe_acls_once(AclFilter { resource_type: Some(ResourceType::Subject), ..filter }).await {
                // A broker that does not know the type has no such ACLs.
                Err(error) if error.code() == Some(ErrorCode::InvalidRequest) => {}
                of_subjects => acls.extend(of_subjects?),
            }
        }
        acls.sort();
        Ok(acls)
    }

    /// Returns all ACLs. Only Ailurus is asked for those of subjects, because some versions of
    /// Kafka close the connection at a type that they do not know.
    pub async fn all_acls(&self) -> Result<Vec<Acl>, ClientError> {
        match self.is_ailurus().await? {
            true => self.describe_acls(AclFilter::default()).await,
            false => self.describe_acls_once(AclFilter::default()).await,
        }
    }

    /// Returns whether the brokers are those of Ailurus, and so know its own requests.
    pub async fn is_ailurus(&self) -> Result<bool, ClientError> {
        let request = ApiVersionsRequest {
            client_software_name: "ailurus".into(),
            client_software_version: env!("CARGO_PKG_VERSION").into(),
            ..Default::default()
        };
        let versions = self.retry("the features", async || self.call_in(Target::Any, 0..=3, &request).await).await?;
        Ok(versions.supported_features.iter().any(|feature| &*feature.name == "ailurus.version"))
    }

    async fn describe_acls_once(&self, filter: AclFilter<'_>) -> Result<Vec<Acl>, ClientError> {
        let request = DescribeAclsRequest {
            resource_type_filter: filter.resource_type.map_or(codes::ANY, ResourceType::code),
            resource_name_filter: filter.name.map(Into::into),
            pattern_type_filter: filter.pattern.code(),
            principal_filter: filter.principal.map(Into::into),
            host_filter: filter.host.map(Into::into),
            operation: filter.operation.map_or(codes::ANY, Operation::code),
            permission_type: filter.allows.map_or(codes::ANY, codes::permission),
        };
        let what = || "the ACLs".to_owned();
        let attempt = async || {
            let response = self.call(Target::Any, &request).await?;
            check(what, response.error_code, response.error_message.as_deref()).map(|()| response.resources)
        };
        let resources = self.retry(&what(), attempt).await?;
        let acls = resources.iter().flat_map(|resource| resource.acls.iter().map(|entry| acl_of(resource, entry)));
        let acls: Option<Vec<Acl>> = acls.collect();
        acls.ok_or_else(|| incomplete(ApiKey::DescribeAcls, "ACLs of known kinds"))
    }

    /// Adds the ACLs that do not exist yet. After an error, some of them may have been added.
    pub async fn create_acls(&self, acls: &[Acl]) -> Result<(), ClientError> {
        for part in acls.chunks(ENTRIES_MAX) {
            let request = CreateAclsRequest { creations: part.iter().map(creation).collect() };
            let attempt = async || {
                let results = self.call(Target::Any, &request).await?.results;
                if results.len() != part.len() {
                    return Err(incomplete(ApiKey::CreateAcls, "a result for each ACL"));
                }
                part.iter().zip(results).try_for_each(|(acl, result)| {
                    check(|| acl.to_string(), result.error_code, result.error_message.as_deref())
                })
            };
            self.retry("adding ACLs", attempt).await?;
        }
        Ok(())
    }

    /// Removes exactly these ACLs. After an error, some of them may have been removed.
    pub async fn delete_acls(&self, acls: &[Acl]) -> Result<(), ClientError> {
        for part in acls.chunks(ENTRIES_MAX) {
            let request = DeleteAclsRequest { filters: part.iter().map(exact_filter).collect() };
            let attempt = async || {
                let results = self.call(Target::Any, &request).await?.filter_results;
                if results.len() != part.len() {
                    return Err(incomplete(ApiKey::DeleteAcls, "a result for each ACL"));
                }
                part.iter().zip(results).try_for_each(|(acl, result)| {
                    let what = || acl.to_string();
                    check(what, result.error_code, result.error_message.as_deref())?;
                    result
                        .matching_acls
                        .iter()
                        .try_for_each(|it| check(what, it.error_code, it.error_message.as_deref()))
                })
            };
            self.retry("removing ACLs", attempt).await?;
        }
        Ok(())
    }

    /// Returns whether `caller` has a right, and the rule that decides.
    pub async fn explain_access(
        &self,
        caller: Caller<'_>,
        operation: Operation,
        resource_type: ResourceType,
        name: &str,
    ) -> Result<ExplainAccessResponse, ClientError> {
        let request = ExplainAccessRequest {
            principal: caller.principal.into(),
            host: caller.host.to_string().into(),
            operation: operation.code(),
            resource_type: resource_type.code(),
            resource_name: name.into(),
        };
        let what = || format!("the rights of {}", caller.principal);
        let attempt = async || {
            let response = self.call_unadvertised(Target::Any, 0, &request).await?;
            check(what, response.error_code, response.error_message.as_deref()).map(|()| response)
        };
        self.retry(&what(), attempt).await
    }

    /// Returns the members of `role`, or of all roles. A role without members is not returned.
    pub async fn describe_roles(&self, role: Option<&str>) -> Result<Vec<DescribedRole>, ClientError> {
        let request = DescribeRolesRequest { role: role.map(Into::into) };
        let what = || "the roles".to_owned();
        let attempt = async || {
            let response = self.call_unadvertised(Target::Any, 0, &request).await?;
            check(what, response.error_code, response.error_message.as_deref()).map(|()| response.roles)
        };
        self.retry(&what(), attempt).await
    }

    /// Adds `members` to `role` if `joins` is true, and removes them from it otherwise.
    pub async fn alter_role(&self, role: &str, members: &[String], joins: bool) -> Result<(), ClientError> {
        let what = || format!("role {role}");
        for part in members.chunks(ENTRIES_MAX) {
            let part = part.iter().map(|member| member.as_str().into()).collect();
            let (added, removed) = if joins { (part, Vec::new()) } else { (Vec::new(), part) };
            let request = AlterRolesRequest { role: role.into(), removed, added };
            let attempt = async || {
                let response = self.call_unadvertised(Target::Any, 0, &request).await?;
                check(what, response.error_code, response.error_message.as_deref())
            };
            self.retry(&what(), attempt).await?;
        }
        Ok(())
    }
}

fn acl_of(resource: &DescribeAclsResource, entry: &AclDescription) -> Option<Acl> {
    Some(Acl {
        resource_type: ResourceType::from_code(resource.resource_type)?,
        name: resource.resource_name.to_string(),
        is_prefix: codes::is_prefix(resource.pattern_type)?,
        principal: entry.principal.to_string(),
        host: entry.host.to_string(),
        operation: Operation::from_code(entry.operation)?,
        allows: codes::allows(entry.permission_type)?,
    })
}

fn creation(acl: &Acl) -> AclCreation {
    AclCreation {
        resource_type: acl.resource_type.code(),
        resource_name: acl.name.as_str().into(),
        resource_pattern_type: codes::pattern(acl.is_prefix),
        principal: acl.principal.as_str().into(),
        host: acl.host.as_str().into(),
        operation: acl.operation.code(),
        permission_type: codes::permission(acl.allows),
    }
}

fn exact_filter(acl: &Acl) -> DeleteAclsFilter {
    let exact = creation(acl);
    DeleteAclsFilter {
        resource_type_filter: exact.resource_type,
        resource_name_filter: Some(exact.resource_name),
        pattern_type_filter: exact.resource_pattern_type,
        principal_filter: Some(exact.principal),
        host_filter: Some(exact.host),
        operation: exact.operation,
        permission_type: exact.permission_type,
    }
}
