//! Proves each row of `docs/reference/rights.md` in each version, on a new broker each time.
//!
//! `table` reads the page, `requests` has a valid request for each case, `exchange` sends it, and
//! `scene` creates the resources that it names. A new API needs a row and an arm in `requests`.

mod exchange;
mod requests;
mod scene;
mod table;

use std::collections::BTreeSet;
use std::time::Duration;

use ailurus_rt as rt;
use ailurus_rt::sim::{Sim, SimConfig};
use ailurus_security::acl::{Operation, ResourceType};
use ailurus_wire::{ApiKey, ErrorCode};

use self::exchange::{Exchange, Names};
use self::scene::Scene;
use self::table::{Right, Row, rows};

/// One kind of request in one version, with the rows that apply to it.
#[derive(Clone)]
struct Case {
    api: ApiKey,
    version: i16,
    name: &'static str,
    rows: Vec<Row>,
}

#[test]
fn each_version_of_each_api_has_a_row() {
    let listed: BTreeSet<_> =
        rows().iter().flat_map(|row| row.versions.clone().map(|version| (row.api, version))).collect();
    let served = |api: &ApiKey| (*api.versions().start()..=*api.advertised().end()).zip(std::iter::repeat(*api));
    let served: BTreeSet<_> = ApiKey::ALL.iter().flat_map(served).map(|(version, api)| (api, version)).collect();
    let differences: Vec<_> = served.symmetric_difference(&listed).collect();
    assert!(differences.is_empty(), "either served without a row, or listed and not served: {differences:?}");
}

#[test]
fn each_request_needs_exactly_the_rights_of_its_rows() {
    let mut complaints = Vec::new();
    for (seed, case) in cases().into_iter().enumerate() {
        // A request that succeeds may use up the scene, so each alternative has its own broker.
        for alternative in 0..case.rows.iter().map(|row| row.rights.len()).max().unwrap() {
            let config = SimConfig { shards: 2, ..SimConfig::default() };
            let run = case.clone();
            let found = Sim::new(seed as u64, config).run(move || run.prove(alternative)).finished();
            complaints.extend(found.iter().map(|text| format!("{} v{} {}: {text}", case.api, case.version, case.name)));
        }
    }
    assert!(complaints.is_empty(), "{}", complaints.join("\n\n"));
}

/// Returns all cases that need a right.
fn cases() -> Vec<Case> {
    let rows: Vec<Row> = rows().into_iter().filter(|row| !row.rights.is_empty()).collect();
    let versions = |rows: &[Row]| {
        let (api, case, rows) = (rows[0].api, rows[0].case, rows.to_vec());
        rows[0].versions.clone().map(move |version| Case { api, version, name: case, rows: rows.clone() })
    };
    rows.chunk_by(|a, b| (a.api, a.case, &a.versions) == (b.api, b.case, &b.versions)).flat_map(versions).collect()
}

impl Case {
    /// Returns the violations. Refusals are only tested with the first alternative.
    async fn prove(self, alternative: usize) -> Vec<String> {
        let scene = Scene::start(self.api, self.name).await;
        let mut complaints = Vec::new();
        let mut refusals = Vec::new();
        for row in self.rows.iter().filter(|_| alternative == 0) {
            refusals.push((row, self.check_refusal(&scene, row, &mut complaints).await));
            self.check_secrecy(&scene, row, &mut complaints).await;
        }
        let rights: Vec<Right> = self.rows.iter().map(|row| row.rights[alternative % row.rights.len()]).collect();
        let success = self.check_success(&scene, &rights, &mut complaints).await;
        for (row, _) in refusals.iter().filter(|(_, refusal)| refusal.response == success.response) {
            complaints.push(format!("{:?} makes no difference: {success:?}", row.rights));
        }
        complaints
    }

    /// Checks that a client with all other rights gets the row's error and changes nothing.
    async fn check_refusal(&self, scene: &Scene, row: &Row, complaints: &mut Vec<String>) -> Exchange {
        scene.prepare().await;
        scene.deny_only(&row.rights).await;
        let before = scene.state().await;
        let refusal = self.send(scene, scene.names()).await;
        let after = scene.state().await;
        if refusal.errors() != row.error.into_iter().collect() {
            complaints.push(format!("without {:?}, expected {:?}: {refusal:?}", row.rights, row.error));
        }
        if before != after {
            complaints.push(format!("without {:?}, the state has changed from {before} to {after}", row.rights));
        }
        refusal
    }

    /// Checks that a client without any right on the row's resources learns nothing about them.
    async fn check_secrecy(&self, scene: &Scene, row: &Row, complaints: &mut Vec<String>) {
        let types = self.types_beside(row);
        let mut exchanges = Vec::new();
        let (own, other) = (scene.names(), scene.names_with_other_existence(&types));
        for names in [own, &other] {
            scene.prepare().await;
            scene.deny_only(&types.iter().map(|each| (Operation::All, *each)).collect::<Vec<_>>()).await;
            exchanges.push(self.send(scene, names).await);
        }
        let leaks = |secret: &String| !exchanges[0].request.contains(secret) && exchanges[0].response.contains(secret);
        if let Some(secret) = scene.secrets(&types).into_iter().find(leaks) {
            complaints.push(format!("without rights on {types:?}, {secret} is told: {:?}", exchanges[0]));
        }
        let is_same = exchanges[0].response == other.replaced_by(own, &exchanges[1].response);
        let has_unknown_id =
            exchanges[1].has_id_only(&other) && exchanges[1].errors() == [ErrorCode::UnknownTopicId].into();
        if !is_same && !has_unknown_id {
            complaints.push(format!("without rights on {types:?}, the existence is told: {exchanges:#?}"));
        }
    }

    /// Returns the types of the row's resources, and those on which a right can replace theirs.
    fn types_beside(&self, row: &Row) -> Vec<ResourceType> {
        let types = |row: &Row| row.rights.iter().map(|(_, resource_type)| *resource_type).collect::<BTreeSet<_>>();
        let related = self.rows.iter().map(types).filter(|other| !other.is_disjoint(&types(row)));
        related.flatten().collect::<BTreeSet<_>>().into_iter().collect()
    }

    /// Checks that the request succeeds for a client that has only `rights`.
    async fn check_success(&self, scene: &Scene, rights: &[Right], complaints: &mut Vec<String>) -> Exchange {
        scene.prepare().await;
        scene.allow_only(rights).await;
        let expected: BTreeSet<_> =
            requests::error_with_rights(self.api, self.name, self.version).into_iter().collect();
        let before = scene.state().await;
        let mut exchange = self.send(scene, scene.names()).await;
        for _ in 0..10 {
            if exchange.errors() == expected || !exchange.errors().iter().all(|code| code.is_retriable()) {
                break;
            }
            rt::sleep(Duration::from_millis(200)).await;
            exchange = self.send(scene, scene.names()).await;
        }
        if exchange.errors() != expected {
            complaints.push(format!("with only {rights:?}, expected {expected:?}: {exchange:?}"));
        }
        // This also shows that the state would reveal a refused request that was carried out.
        if requests::has_effect(self.api, self.name) && scene.state().await == before {
            complaints.push(format!("with only {rights:?}, nothing has changed: {exchange:?}"));
        }
        exchange
    }

    async fn send(&self, scene: &Scene, names: &Names) -> Exchange {
        requests::valid(self.api, self.name, self.version, names).send(scene.user(), self.version).await
    }
}
