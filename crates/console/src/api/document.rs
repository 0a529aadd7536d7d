//! Generates the OpenAPI document from the handlers, and compares it with `openapi.json`, with the
//! table of routes and with the list of the interface. Only tests contain this module.

use utoipa::OpenApi as _;
use utoipa::openapi::security::{ApiKey, ApiKeyValue, Http, HttpAuthScheme, SecurityRequirement, SecurityScheme};
use utoipa::openapi::{Content, Info, OpenApi, Ref, RefOr, ResponseBuilder};

use crate::http::ErrorBody;

/// The errors that any operation may return.
const ERRORS: [(&str, &str); 8] = [
    ("400", "The request is wrong."),
    ("401", "Credentials are missing or wrong."),
    ("403", "The caller lacks the right, or the console is read-only."),
    ("404", "The object does not exist."),
    ("409", "The state of the object does not allow this."),
    ("413", "The request is too large."),
    ("429", "A quota of the caller is used up."),
    ("503", "The cluster cannot do this at the moment."),
];

#[derive(utoipa::OpenApi)]
#[openapi(components(schemas(ErrorBody)))]
struct SharedSchemas;

/// Returns the descriptions of all routes, with the title, the errors and the ways to authenticate.
fn generate(version: &str) -> OpenApi {
    let routes =
        super::routes().into_iter().map(|route| route.description).fold(OpenApi::default(), OpenApi::merge_from);
    let mut document = SharedSchemas::openapi().nest(super::PREFIX, routes);
    document.info = Info::new("Ailurus", version);
    for path in document.paths.paths.values_mut() {
        for operation in [&mut path.get, &mut path.post, &mut path.put, &mut path.patch, &mut path.delete] {
            let Some(operation) = operation else { continue };
            // OpenAPI 3.1 requires a description, and utoipa leaves out an empty one.
            for response in operation.responses.responses.values_mut() {
                if let RefOr::T(response) = response
                    && response.description.is_empty()
                {
                    response.description = "The request has succeeded.".to_owned();
                }
            }
            for (status, description) in ERRORS {
                let body = Content::new(Some(Ref::from_schema_name("ErrorBody")));
                let response = ResponseBuilder::new().description(description).content("application/json", body);
                operation.responses.responses.entry(status.to_owned()).or_insert(response.build().into());
            }
            // The HTTP server answers this itself, without a body.
            let too_long = ResponseBuilder::new().description("The address or the headers are too long.");
            operation.responses.responses.insert("431".to_owned(), too_long.build().into());
        }
    }
    let session = ApiKeyValue::with_description("Authorization", "`Session TOKEN`, from `POST /api/v1/session`.");
    let schemes = [
        ("password", SecurityScheme::Http(Http::new(HttpAuthScheme::Basic))),
        ("token", SecurityScheme::Http(Http::new(HttpAuthScheme::Bearer))),
        ("session", SecurityScheme::ApiKey(ApiKey::Header(session))),
    ];
    let required = schemes.iter().map(|(name, _)| SecurityRequirement::new(*name, [""; 0]));
    document.security = Some(required.collect());
    document.components.get_or_insert_default().add_security_schemes_from_iter(schemes);
    document
}

#[path = "../../../ailurus/tests/support/interface.rs"]
#[allow(dead_code, reason = "the binary checks the other entries")]
mod list;

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use axum::http::Method;
    use axum::routing::MethodFilter;
    use serde_json::{Value, json};

    use super::*;

    /// The lines that an OpenAPI document has in the list of the interface. They follow the paths
    /// of fields, because programs do not see the names of schemas.
    struct Entries<'a> {
        document: &'a Value,
        lines: BTreeSet<String>,
    }

    fn items(list: &Value) -> impl Iterator<Item = &Value> {
        list.as_array().into_iter().flatten()
    }

    fn fields(object: &Value) -> impl Iterator<Item = (&String, &Value)> {
        object.as_object().into_iter().flatten()
    }

    /// Returns the texts of a list, or the only text.
    fn texts(value: &Value) -> BTreeSet<&str> {
        items(value).chain([value]).filter_map(Value::as_str).collect()
    }

    fn joined(words: BTreeSet<&str>, separator: &str) -> String {
        if words.is_empty() { "nothing".to_owned() } else { Vec::from_iter(words).join(separator) }
    }

    impl<'a> Entries<'a> {
        fn of(document: &'a Value) -> BTreeSet<String> {
            let mut entries = Entries { document, lines: BTreeSet::new() };
            for (path, operations) in fields(&document["paths"]) {
                for (method, operation) in fields(operations) {
                    entries.add_operation(&format!("api {} {path}", method.to_uppercase()), operation);
                }
            }
            entries.add_value("api error: $", &document["components"]["schemas"]["ErrorBody"], false, false);
            entries.lines
        }

        fn add_operation(&mut self, start: &str, operation: &'a Value) {
            let mut required = BTreeSet::new();
            for parameter in items(&operation["parameters"]) {
                let (place, name) = (parameter["in"].as_str().unwrap(), parameter["name"].as_str().unwrap());
                self.add_value(&format!("{start} {place}: {name}"), &parameter["schema"], true, false);
                required.extend((parameter["required"] == true).then_some(name));
            }
            required.extend((operation["requestBody"]["required"] == true).then_some("body"));
            self.lines.insert(format!("{start} requires {}", joined(required, ",")));
            for (_, content) in fields(&operation["requestBody"]["content"]) {
                self.add_value(&format!("{start} body: $"), &content["schema"], true, false);
            }
            for (status, response) in fields(&operation["responses"]).filter(|(status, _)| status.starts_with('2')) {
                self.lines.insert(format!("{start} returns {status}"));
                for (_, content) in fields(&response["content"]) {
                    self.add_value(&format!("{start} {status}: $"), &content["schema"], false, false);
                }
            }
        }

        /// Adds the type of a value and its parts. An object in a request also gets the list of its
        /// required fields, so that a further one changes a line.
        fn add_value(&mut self, path: &str, schema: &'a Value, is_request: bool, may_be_absent: bool) {
            let parts = self.parts(schema);
            let mut types: BTreeSet<&str> = parts.iter().flat_map(|part| texts(&part["type"])).collect();
            assert!(!types.is_empty(), "{path} has no type");
            types.extend(may_be_absent.then_some("absent"));
            self.lines.insert(format!("{path} {}", joined(types, "|")));
            for part in parts {
                self.lines.extend(items(&part["enum"]).map(|value| format!("{path} may be {value}")));
                let required = texts(&part["required"]);
                for (name, field) in fields(&part["properties"]) {
                    let may_be_absent = !is_request && !required.contains(name.as_str());
                    self.add_value(&format!("{path}.{name}"), field, is_request, may_be_absent);
                }
                if is_request && part["properties"].is_object() {
                    self.lines.insert(format!("{path} requires {}", joined(required, ",")));
                }
                for (key, step) in [("items", "[]"), ("additionalProperties", ".*")] {
                    if part[key].is_object() {
                        self.add_value(&format!("{path}{step}"), &part[key], is_request, false);
                    }
                }
            }
        }

        /// Returns a schema with all that it refers to or is composed of.
        fn parts(&self, schema: &'a Value) -> Vec<&'a Value> {
            let referred = schema["$ref"].as_str().map(|to| self.document.pointer(&to[1..]).expect(to));
            let composed = ["allOf", "anyOf", "oneOf"].into_iter().flat_map(|key| items(&schema[key]));
            referred.into_iter().chain(composed).flat_map(|part| self.parts(part)).chain([schema]).collect()
        }
    }

    fn document() -> Value {
        serde_json::to_value(generate(env!("CARGO_PKG_VERSION"))).unwrap()
    }

    /// Returns JSON with one line for each operation and each schema, which lie at depth 3.
    fn in_lines(value: &Value, depth: usize) -> String {
        if depth == 3 || !value.is_object() {
            return value.to_string();
        }
        let indent = "  ".repeat(depth);
        let line = |(name, field)| format!("{indent}  {}: {}", json!(name), in_lines(field, depth + 1));
        format!("{{\n{}\n{indent}}}", fields(value).map(line).collect::<Vec<_>>().join(",\n"))
    }

    #[test]
    fn the_served_document_is_the_generated_one() {
        if std::env::var_os("AILURUS_WRITE_PAGES").is_some() {
            let text = in_lines(&serde_json::to_value(generate("set by the broker")).unwrap(), 0) + "\n";
            #[allow(clippy::disallowed_methods, reason = "a file of this repository")]
            return std::fs::write(concat!(env!("CARGO_MANIFEST_DIR"), "/src/api/openapi.json"), text).unwrap();
        }
        assert!(crate::api::served_document() == document(), "`AILURUS_WRITE_PAGES=1 cargo test` updates openapi.json");
    }

    #[test]
    fn each_response_has_a_description() {
        for (path, operations) in fields(&document()["paths"]) {
            for (status, response) in fields(operations).flat_map(|(_, operation)| fields(&operation["responses"])) {
                assert!(response["description"].is_string(), "{status} of {path}");
            }
        }
    }

    #[test]
    fn each_route_has_the_method_and_the_path_that_its_handler_describes() {
        for route in crate::api::routes() {
            let (paths, mut described) = (serde_json::to_value(&route.description.paths).unwrap(), Vec::new());
            for (path, operations) in fields(&paths) {
                for (method, _) in fields(operations) {
                    let method: Method = method.to_uppercase().parse().unwrap();
                    described.push((MethodFilter::try_from(method).unwrap(), path.as_str()));
                }
            }
            assert_eq!(described, [(route.method, route.path)]);
        }
    }

    #[test]
    fn parameters_and_fields_are_listed() {
        list::check(&["api "], &Entries::of(&document()));
    }

    #[test]
    fn only_a_change_that_breaks_programs_takes_an_entry_away() {
        let (whole, place) = (document(), "/components/schemas/RecordPlace");
        let (listed, number) = (Entries::of(&whole), json!({ "type": "integer" }));
        for (object, key, value, breaks) in [
            (place, "properties", json!({ "partition": number, "offset": number, "new": number }), false),
            (place, "properties", json!({ "partition": number }), true),
            (place, "properties", json!({ "partition": number, "offset": { "type": "string" } }), true),
            (place, "properties", json!({ "partition": number, "offset": { "type": ["integer", "null"] } }), true),
            ("/components/schemas/TopicList", "required", json!(["total", "topics"]), true),
            ("/components/schemas/RecordSearch", "required", json!(["limit"]), true),
            ("/components/schemas/SearchStart", "enum", json!(["newest"]), true),
            ("/paths/~1api~1v1~1topics/get", "parameters", json!([]), true),
            ("/paths/~1api~1v1~1topics/get/parameters/0", "required", json!(true), true),
        ] {
            let mut changed = whole.clone();
            changed.pointer_mut(object).unwrap()[key] = value;
            assert_eq!(!listed.is_subset(&Entries::of(&changed)), breaks, "{object} {key}");
        }
    }
}
