//! Handles requests about ACLs.

use ailurus_wire::create_acls::{AclCreationResult, CreateAclsRequest, CreateAclsResponse};
use ailurus_wire::delete_acls::{DeleteAclsFilterResult, DeleteAclsRequest, DeleteAclsResponse};
use ailurus_wire::describe_acls::{DescribeAclsRequest, DescribeAclsResponse};
use ailurus_wire::{ErrorCode, Str};

use crate::request::Request;

/// The error message of all requests about ACLs.
const NO_AUTHORIZER: Str = Str::from_static("no authorizer is configured, so every client has all permissions");

pub(crate) async fn describe_acls(_: &mut Request, _: DescribeAclsRequest) -> DescribeAclsResponse {
    DescribeAclsResponse {
        error_code: ErrorCode::SecurityDisabled,
        error_message: Some(NO_AUTHORIZER),
        ..Default::default()
    }
}

pub(crate) async fn create_acls(_: &mut Request, body: CreateAclsRequest) -> CreateAclsResponse {
    let refused = AclCreationResult { error_code: ErrorCode::SecurityDisabled, error_message: Some(NO_AUTHORIZER) };
    CreateAclsResponse { results: vec![refused; body.creations.len()], ..Default::default() }
}

pub(crate) async fn delete_acls(_: &mut Request, body: DeleteAclsRequest) -> DeleteAclsResponse {
    let refused = DeleteAclsFilterResult {
        error_code: ErrorCode::SecurityDisabled,
        error_message: Some(NO_AUTHORIZER),
        ..Default::default()
    };
    DeleteAclsResponse { filter_results: vec![refused; body.filters.len()], ..Default::default() }
}
