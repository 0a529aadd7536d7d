//! An external REST catalog that is down at times, loses replies and applies requests late.
//!
//! Like real catalogs, it gives the columns of a new table other ids, and reads no file of a
//! commit. The last version in a table's history is the catalog's current one.

use std::cell::{Cell, RefCell};
use std::collections::BTreeSet;
use std::rc::Rc;
use std::time::Duration;

use ailurus_iceberg::{IcebergError, TableCommit, TableCreation, TableMetadata, uuid_text};
use ailurus_rt::{self as rt, Instant};
use ailurus_tables::{CatalogRequest, CatalogResponse};
use serde_json::{Value, json};

use super::board::{Phase, TablesBoard};
use super::history::{Author, TableHistory};
use super::plan::{CatalogPlan, FILE_AGE_MAX};
use crate::actor::{any, pause};

/// The brokers' `iceberg.catalog.url`. Their requests never leave the simulation.
pub(super) const CATALOG_URL: &str = "http://127.0.0.1:8181";
/// The longest time of an ordinary outage, and for which a request is late, in milliseconds.
const FAULT_MS_MAX: u64 = 3000;
/// The number that the catalog adds to the field ids of a new table.
const ID_SHIFT: i64 = 3;

/// The catalog of a run.
pub(super) struct HostileCatalog {
    plan: CatalogPlan,
    board: Rc<TablesBoard>,
    namespaces: RefCell<BTreeSet<String>>,
    down_until: Cell<Instant>,
    /// Requests that have failed for their callers, with the times at which they arrive.
    late: RefCell<Vec<(Instant, CatalogRequest)>>,
}

impl HostileCatalog {
    pub(super) fn new(plan: CatalogPlan, board: Rc<TablesBoard>) -> HostileCatalog {
        let (namespaces, late) = Default::default();
        HostileCatalog { plan, board, namespaces, down_until: Cell::new(Instant::ZERO), late }
    }

    /// Carries a broker's request to the catalog, and the response back.
    pub(super) async fn call(self: Rc<Self>, request: CatalogRequest) -> Result<CatalogResponse, String> {
        pause(*any(&[10, 10, 150])).await;
        let response = self.receive(request);
        pause(*any(&[10, 10, 150])).await;
        response
    }

    /// Serves the late requests that are due.
    pub(super) fn serve_late_requests(&self) {
        for (_, request) in self.late.borrow_mut().extract_if(.., |(due, _)| *due <= rt::now()) {
            let is_applied = self.serve(&request).status == 200;
            self.board.note(if is_applied { "catalog: late change applied" } else { "catalog: late change refused" });
        }
    }

    fn receive(&self, request: CatalogRequest) -> Result<CatalogResponse, String> {
        self.serve_late_requests();
        let happens = |odds| self.board.phase.get() == Phase::Faults && rt::random_below(odds) == 0;
        let later = || rt::now() + Duration::from_millis(rt::random_below(*any(&[FAULT_MS_MAX / 10, FAULT_MS_MAX])));
        if happens(8 * self.plan.fault_odds) {
            self.board.note("catalog: outage");
            self.down_until.set(later());
        }
        if rt::now() < self.down_until.get() {
            return failure();
        }
        if request.method == "POST" && happens(self.plan.fault_odds) {
            self.late.borrow_mut().push((later(), request));
            return failure();
        }
        let response = self.serve(&request);
        if request.method == "POST" && response.status == 200 && happens(self.plan.fault_odds) {
            self.board.note("catalog: reply to a change lost");
            if happens(12) {
                self.board.note("catalog: long outage after a change");
                self.down_until.set(rt::now() + FILE_AGE_MAX);
            }
            // A proxy may repeat the request, and pass on the conflict with its first attempt.
            return if happens(3) { Ok(self.serve(&request)) } else { failure() };
        }
        Ok(response)
    }

    fn serve(&self, request: &CatalogRequest) -> CatalogResponse {
        let path: Vec<_> = request.url[CATALOG_URL.len()..].split('/').skip(2).collect();
        let body = || serde_json::from_slice::<Value>(&request.body).expect("a request has JSON");
        let text = |value: &Value| value.as_str().expect("a name is text").to_owned();
        match (request.method, &path[..]) {
            ("GET", ["config"]) => respond(200, &json!({"defaults": {}, "overrides": {"prefix": "lake"}})),
            ("POST", ["lake", "namespaces"]) => {
                match self.namespaces.borrow_mut().insert(text(&body()["namespace"][0])) {
                    true => respond(200, &body()),
                    false => refuse(409, "AlreadyExistsException"),
                }
            }
            (_, ["lake", "namespaces", namespace, ..]) if !self.namespaces.borrow().contains(*namespace) => {
                refuse(404, "NoSuchNamespaceException")
            }
            ("POST", [_, _, namespace, "tables"]) => {
                create(&mut self.table(namespace, &text(&body()["name"])).borrow_mut(), body())
            }
            ("GET", [_, _, namespace, "tables", name]) => load(&self.table(namespace, name).borrow()),
            ("POST", [_, _, namespace, "tables", name]) => {
                self.update(&mut self.table(namespace, name).borrow_mut(), body())
            }
            _ => panic!("the catalog does not expect {} {}", request.method, request.url),
        }
    }

    fn table(&self, namespace: &str, name: &str) -> &RefCell<TableHistory> {
        let is_named = |table: &TableHistory| (table.namespace(), table.topic.name) == (namespace, name);
        self.board.tables.iter().find(|table| is_named(&table.borrow())).expect("each table belongs to a topic")
    }

    fn update(&self, table: &mut TableHistory, mut body: Value) -> CatalogResponse {
        if self.plan.lowers_names {
            replace_members(&mut body, &["name"], |name| json!(name.as_str().map(str::to_lowercase)));
        }
        match TableCommit::from_json(&body).and_then(|change| commit(table, Author::Brokers, change)) {
            Ok(()) => load(table),
            Err(IcebergError::Conflict(_)) => {
                self.board.note("catalog: conflict");
                refuse(409, "CommitFailedException")
            }
            // After a rollback, a commit can meet its requirements with a used sequence number.
            Err(error) => {
                tracing::info!(%error, "the catalog refuses a commit");
                self.board.note("catalog: invalid commit");
                refuse(400, "ValidationException")
            }
        }
    }
}

/// Applies a commit to a table that exists.
pub(super) fn commit(table: &mut TableHistory, author: Author, commit: TableCommit) -> Result<(), IcebergError> {
    let base = table.versions.last().expect("the table exists");
    let metadata = commit.apply(&base.metadata, Some(&base.location), rt::unix_ms())?;
    publish(table, author, metadata);
    Ok(())
}

fn create(table: &mut TableHistory, mut body: Value) -> CatalogResponse {
    if !table.versions.is_empty() {
        return refuse(409, "AlreadyExistsException");
    }
    replace_members(&mut body, &["id", "element-id", "source-id"], |id| json!(id.as_i64().map(|id| id + ID_SHIFT)));
    let TableCreation { location, schema, spec, properties, .. } =
        TableCreation::from_json(&body).expect("a valid creation");
    let (uuid, location) = (uuid_text(rt::random_u64().into()), location.expect("the brokers choose the folder"));
    publish(table, Author::Brokers, TableMetadata::new(uuid, location, schema, spec, properties, rt::unix_ms()));
    load(table)
}

fn publish(table: &mut TableHistory, author: Author, metadata: TableMetadata) {
    let location = format!("{}/metadata/{:05}.metadata.json", metadata.location, table.versions.len());
    rt::sim::with_store(|store| {
        table.confirm(store.objects(), rt::now());
        table.add(store.objects(), author, location, metadata);
    });
}

fn load(table: &TableHistory) -> CatalogResponse {
    match table.versions.last() {
        Some(it) => respond(200, &json!({"metadata-location": it.location, "metadata": it.metadata.to_json()})),
        None => refuse(404, "NoSuchTableException"),
    }
}

/// Replaces the value of each member with one of the `names`, at any depth.
fn replace_members(json: &mut Value, names: &[&str], replace: fn(&Value) -> Value) {
    for item in json.as_array_mut().into_iter().flatten() {
        replace_members(item, names, replace);
    }
    for (name, value) in json.as_object_mut().into_iter().flatten() {
        if names.contains(&name.as_str()) { *value = replace(value) } else { replace_members(value, names, replace) }
    }
}

/// Returns one of the failures that leave the outcome of a request unknown.
fn failure() -> Result<CatalogResponse, String> {
    match rt::random_below(3) {
        0 => Err("the connection was reset".to_owned()),
        1 => Ok(refuse(500, "CommitStateUnknownException")),
        _ => Ok(CatalogResponse { status: *any(&[502, 503, 504]), body: "<html>a proxy</html>".into() }),
    }
}

fn refuse(status: u16, kind: &str) -> CatalogResponse {
    respond(status, &json!({"error": {"message": kind, "type": kind, "code": status}}))
}

fn respond(status: u16, body: &Value) -> CatalogResponse {
    CatalogResponse { status, body: body.to_string().into() }
}
