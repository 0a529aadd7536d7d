//! Two topics with Iceberg tables, on three brokers with faults.
//!
//! Producers commit and abort records with interleaved schemas, tombstones and garbage. One topic
//! keeps all records, and the other one is compacted or has a retention below the table's lag. Odd
//! seeds have an external catalog that fails, and whose tables another engine changes. A reader
//! reads the versions of the tables as they appear. After the faults, the tables must catch up, and
//! must lose their small files and orphans.
//!
//! Reading order: `plan`; `script`; `clients` and `records`: the workload; `catalog` and `engine`:
//! the external parties; `history`: the facts; `check`: the properties; `coverage`.

mod board;
mod catalog;
mod check;
mod clients;
mod coverage;
mod engine;
mod history;
mod plan;
mod records;
mod script;

use std::cell::RefCell;
use std::rc::Rc;
use std::sync::Arc;
use std::time::Duration;

use ailurus_broker::ServiceRow;
use ailurus_rt::ObjectStore;
use ailurus_rt::sim::Outcome;
use ailurus_tables::{CatalogEffects, TableEffects, TableLimits};
use sim_server::table::STORAGE_URL;

use crate::broker::TablesService;
use crate::faults::Faults;
use crate::run::{Report, Stage, run_stage};
use crate::scenario::Scenario;
use board::{Phase, TablesBoard};
use catalog::{CATALOG_URL, HostileCatalog};
pub use plan::{CatalogPlan, TablePlan, TablesRunPlan};

/// Time within which a phase must have ended. Each step of the script has a shorter limit.
const PHASE_MAX: Duration = Duration::from_secs(900);

thread_local! {
    /// The external catalog of this thread's run. A transport must be `Send`, so it cannot own one.
    static CATALOG: RefCell<Option<Rc<HostileCatalog>>> = const { RefCell::new(None) };
}

/// Performs the run of a seed, with a planted bug if one is named.
pub fn run(seed: u64, bug: Option<&'static str>) -> Report {
    run_board(&Rc::new(TablesBoard::new(TablesRunPlan::draw(seed))), bug)
}

fn run_board(board: &Rc<TablesBoard>, bug: Option<&'static str>) -> Report {
    CATALOG.set(board.plan.catalog.map(|plan| Rc::new(HostileCatalog::new(plan, board.clone()))));
    let report = run_stage(board.plan.scenario(), bug, |stage, scenario| {
        let failure = perform(stage, scenario, board).err();
        stage.events.merge(&board.events.borrow());
        for table in &board.tables {
            coverage::count(&table.borrow(), stage.world.store().objects(), &mut stage.events);
        }
        board.tables.iter().flat_map(|table| check::violations(&table.borrow())).chain(failure).collect()
    });
    CATALOG.take();
    Report { stored: board.stored.get(), committed: board.committed.get(), ..report }
}

fn perform(stage: &mut Stage, scenario: &Scenario, board: &Rc<TablesBoard>) -> Result<(), String> {
    let (shared, catalog) = (board.clone(), CATALOG.with_borrow(Option::clone));
    let mut settings = vec![("iceberg.storage.url", STORAGE_URL)];
    settings.extend(catalog.as_ref().map(|_| ("iceberg.catalog.url", CATALOG_URL)));
    stage.clusters[0].add_tables(&TablesService { settings, row: service_row });
    stage.until(PHASE_MAX, "the brokers serve clients", |clusters| clusters[0].is_serving())?;
    let script = stage.clusters[0].audit(&mut stage.world, move |context| script::run(context, shared, catalog));
    stage.until(PHASE_MAX, "the clients start", |_| board.phase.get() == Phase::Faults || !script.is_running())?;
    stage.disturb(scenario, Faults::new(scenario.seed, &scenario.faults), scenario.duration, 1)?;
    board.phase.set(Phase::Healed);
    stage.until(PHASE_MAX, "the script ends", |_| !script.is_running())?;
    match script.outcome() {
        Some(Outcome::Finished(result)) => result,
        outcome => Err(format!("violated: progress: the script has no result: {outcome:?}")),
    }
}

/// Returns the service with tiny limits, the simulated store and the run's catalog.
fn service_row() -> ServiceRow {
    let catalog = CatalogEffects::with_transport(Arc::new(|request| {
        Box::pin(CATALOG.with_borrow(Option::clone).expect("the run has an external catalog").call(request))
    }));
    ServiceRow::iceberg(Some(TableEffects {
        store: Some(ObjectStore::simulated()),
        catalog,
        limits: TableLimits { file_age_max: plan::FILE_AGE_MAX, ..TableLimits::tiny() },
    }))
}
