//! The schemas of the parts of an ACL, for the OpenAPI document.

use ailurus_security::acl::{Operation, ResourceType};
use utoipa::openapi::{Object, ObjectBuilder, Type};

/// Returns the schema of an [`Operation`].
pub(super) fn operations() -> Object {
    one_of(&Operation::EACH)
}

/// Returns the schema of a [`ResourceType`].
pub(super) fn resource_types() -> Object {
    one_of(&ResourceType::EACH)
}

fn one_of(values: &[impl ToString]) -> Object {
    ObjectBuilder::new().schema_type(Type::String).enum_values(Some(values.iter().map(ToString::to_string))).build()
}
