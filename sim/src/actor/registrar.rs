//! A client that registers schemas, looks up the ids that all such clients have got, and deletes
//! some schemas permanently.

use ailurus_client::{Client, ClientError};
use ailurus_rt as rt;
use serde_json::{Value, json};

use super::{Context, any, pause};
use crate::history::SchemaStep;

/// The subjects that all registrars share, and that are never deleted.
const SUBJECTS: [&str; 3] = ["a", "b", "c"];

/// The number of schemas in these subjects. It is small, so that registrars compete for some.
const SCHEMAS: u64 = 60;

/// Uses the registry until the run stops the actor.
pub async fn run(context: Context) {
    let mut passing = 0;
    while !context.is_stopped() {
        // A new client may begin at another broker.
        let mut context = context.clone();
        let first = rt::random_below(context.bootstrap.len() as u64) as usize;
        context.bootstrap.rotate_left(first);
        let (client, kept) = (context.client(), kept_ids(&context));
        let result = match rt::random_below(4) {
            0 if !kept.is_empty() => find(&context, &client, *any(&kept)).await,
            1 => {
                passing += 1;
                pass(&context, &client, passing).await
            }
            _ => keep(&context, &client).await,
        };
        match result {
            Ok(()) => context.progressed(),
            Err(error) => context.recover(error).await,
        }
        pause(400).await;
    }
}

/// Looks up all schemas that must exist.
///
/// # Errors
/// Returns the error of the broker. All faults have ended at this time.
pub async fn read_all(context: Context) -> Result<(), ClientError> {
    let client = context.client();
    for id in kept_ids(&context) {
        find(&context, &client, id).await?;
    }
    Ok(())
}

fn kept_ids(context: &Context) -> Vec<i64> {
    let id = |step: &SchemaStep| if let SchemaStep::Kept { id, .. } = step { Some(*id) } else { None };
    let mut ids: Vec<i64> = context.history.facts().schemas.iter().filter_map(id).collect();
    ids.sort_unstable();
    ids.dedup();
    ids
}

async fn keep(context: &Context, client: &Client) -> Result<(), ClientError> {
    let subject = (*any(&SUBJECTS)).to_owned();
    let (version, id, text) = register(client, &subject, &format!("f{}", rt::random_below(SCHEMAS))).await?;
    context.history.schema(SchemaStep::Kept { subject, version, id, text });
    find(context, client, id).await
}

/// Registers a schema that no other request has, and deletes it permanently.
async fn pass(context: &Context, client: &Client, number: u32) -> Result<(), ClientError> {
    let subject = format!("{}_{number}", context.name.replace('-', "_"));
    let (_, id, text) = register(client, &subject, &subject).await?;
    context.history.schema(SchemaStep::Passing(id, text));
    for query in ["", "?permanent=true"] {
        call(client, "DELETE", &format!("/subjects/{subject}{query}"), &Value::Null).await?;
    }
    Ok(())
}

/// Registers a record with one optional field. All such records are compatible with each other.
async fn register(client: &Client, subject: &str, field: &str) -> Result<(i64, i64, String), ClientError> {
    let text = format!(r#"{{"type":"record","name":"R","fields":[{{"name":"{field}","type":"int","default":0}}]}}"#);
    let answer = call(client, "POST", &format!("/subjects/{subject}/versions"), &json!({ "schema": text })).await?;
    let number = |name: &str| answer[name].as_i64().expect("a registration has an id and a version");
    Ok((number("version"), number("id"), text))
}

async fn find(context: &Context, client: &Client, id: i64) -> Result<(), ClientError> {
    let answer = call(client, "GET", &format!("/schemas/ids/{id}"), &Value::Null).await?;
    context.history.schema(SchemaStep::Found(id, answer["schema"].as_str().map(str::to_owned)));
    Ok(())
}

async fn call(client: &Client, method: &str, target: &str, body: &Value) -> Result<Value, ClientError> {
    let response = client.call_registry(method, target, body.to_string().into()).await?;
    assert!([200, 404].contains(&response.status), "{method} {target} is refused: {response:?}");
    Ok(serde_json::from_slice(&response.body).expect("the registry answers with JSON"))
}
