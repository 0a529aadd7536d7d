//! Handles requests about quotas.

use ailurus_base::HashSet;
use ailurus_wire::ErrorCode;
use ailurus_wire::describe_client_quotas::{ComponentData, DescribeClientQuotasRequest, DescribeClientQuotasResponse};

use crate::request::Request;

/// The match types of DescribeClientQuotas.
const EXACT: i8 = 0;
const DEFAULT: i8 = 1;
const SPECIFIED: i8 = 2;

pub(crate) async fn describe_client_quotas(
    _: &mut Request,
    body: DescribeClientQuotasRequest,
) -> DescribeClientQuotasResponse {
    match check_filter(&body.components) {
        Ok(()) => DescribeClientQuotasResponse { entries: Some(Vec::new()), ..Default::default() },
        Err((error_code, text)) => DescribeClientQuotasResponse {
            error_code,
            error_message: Some(text.into()),
            entries: None,
            ..Default::default()
        },
    }
}

/// Checks the filter of a DescribeClientQuotas request by Kafka's rules.
fn check_filter(components: &[ComponentData]) -> Result<(), (ErrorCode, String)> {
    let invalid = |text: String| Err((ErrorCode::InvalidRequest, text));
    let mut seen = HashSet::default();
    for component in components {
        let entity_type = &*component.entity_type;
        match entity_type {
            "user" | "client-id" | "ip" => {}
            "" => return invalid("the type of an entity is empty".into()),
            _ => return Err((ErrorCode::UnsupportedVersion, format!("unsupported entity type '{entity_type}'"))),
        }
        if !seen.insert(entity_type) {
            return invalid(format!("the entity type {entity_type} is named more than once"));
        }
        match (component.match_type, &component.match_name) {
            (EXACT, Some(_)) | (DEFAULT | SPECIFIED, None) => {}
            (EXACT, None) => return invalid("an exact match needs a name".into()),
            (DEFAULT | SPECIFIED, Some(_)) => return invalid("only an exact match takes a name".into()),
            (unknown, _) => return invalid(format!("unknown match type {unknown}")),
        }
    }
    match seen.len() > 1 && seen.contains("ip") {
        true => invalid("the entity type ip cannot be combined with others".into()),
        false => Ok(()),
    }
}
