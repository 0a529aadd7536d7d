//! Checks the manifests against `layers.toml`.

use std::collections::{BTreeMap, BTreeSet};

use crate::repository::{manifest, no_complaints, read, root};

const PREFIX: &str = "ailurus-";

/// The content of `layers.toml`.
struct Rules {
    layers: BTreeMap<String, i64>,
    only: BTreeMap<String, BTreeSet<String>>,
}

fn rules() -> Rules {
    let table: toml::Table = read(&root().join("layers.toml")).parse().expect("layers.toml is TOML");
    let layers = table["layers"].as_table().expect("[layers] is a table");
    let only = table["only"].as_table().expect("[only] is a table");
    let names = |list: &toml::Value| -> BTreeSet<String> {
        list.as_array().expect("a list").iter().map(|name| name.as_str().expect("a name").to_owned()).collect()
    };
    Rules {
        layers: layers.iter().map(|(name, layer)| (name.clone(), layer.as_integer().expect("a number"))).collect(),
        only: only.iter().map(|(name, list)| (name.clone(), names(list))).collect(),
    }
}

/// Returns the names of the folders below `crates`.
fn crates() -> BTreeSet<String> {
    let folder = std::fs::read_dir(root().join("crates")).expect("the repository has crates");
    let names = folder.map(|entry| entry.expect("an entry").path()).filter(|path| path.join("Cargo.toml").exists());
    names.map(|path| path.file_name().expect("a name").to_string_lossy().into_owned()).collect()
}

const PRODUCT: [&str; 2] = ["dependencies", "build-dependencies"];
const ALL: [&str; 3] = ["dependencies", "dev-dependencies", "build-dependencies"];

/// Returns the dependencies of these kinds in a manifest, for all platforms, as pairs of alias and
/// specification.
fn lists<'a>(table: &'a toml::Table, kinds: &[&str]) -> Vec<(&'a String, &'a toml::Value)> {
    let mut found = Vec::new();
    for kind in kinds {
        found.extend(table.get(*kind).and_then(toml::Value::as_table).into_iter().flatten());
    }
    for target in table.get("target").and_then(toml::Value::as_table).into_iter().flat_map(|targets| targets.values()) {
        found.extend(lists(target.as_table().expect("a target is a table"), kinds));
    }
    found
}

/// Returns the packages that a manifest depends on for the product, for tests and for build
/// scripts, on any platform.
fn dependencies(table: &toml::Table, workspace: &toml::Table) -> BTreeSet<String> {
    lists(table, &ALL).into_iter().map(|(alias, what)| package_name(alias, what, workspace)).collect()
}

/// Returns the real name of a dependency, also if the manifest or the workspace renamed it.
fn package_name(alias: &str, what: &toml::Value, workspace: &toml::Table) -> String {
    let inherited = what.get("workspace").and_then(|_| workspace.get(alias));
    inherited.unwrap_or(what).get("package").and_then(toml::Value::as_str).unwrap_or(alias).to_owned()
}

/// Returns the dependencies that the workspace declares for its crates.
fn workspace_dependencies() -> toml::Table {
    manifest(&root())["workspace"]["dependencies"].as_table().expect("a table").clone()
}

/// Returns the dependencies in the manifest of `crates/name`.
fn dependencies_of(name: &str) -> BTreeSet<String> {
    dependencies(&manifest(&root().join("crates").join(name)), &workspace_dependencies())
}

#[test]
fn a_renamed_dependency_is_recognised() {
    let manifest: toml::Table = r#"
        [dependencies]
        plain = "1"
        one = { package = "compio", version = "1" }
        two.workspace = true
        three.workspace = true
        [target.'cfg(unix)'.dev-dependencies]
        four = { workspace = true, features = [] }
    "#
    .parse()
    .expect("TOML");
    let workspace = r#"two = { package = "tokio", version = "1" }
        three = "1"
        four = { package = "axum", version = "1" }"#;
    let found = dependencies(&manifest, &workspace.parse().expect("TOML"));
    assert_eq!(found, ["axum", "compio", "plain", "three", "tokio"].map(str::to_owned).into());
}

/// With the `sim` feature in the product, code that needs the real machine would still build, so
/// this must be checked.
#[test]
fn the_simulated_machine_is_for_tests_only() {
    let mut complaints = Vec::new();
    let mut for_tests = 0;
    let asks = |what: &toml::Value| {
        let features = what.get("features").and_then(toml::Value::as_array);
        features.is_some_and(|features| features.iter().any(|feature| feature.as_str() == Some("sim")))
    };
    let whole = workspace_dependencies();
    complaints.extend(whole.iter().filter(|(_, what)| asks(what)).map(|(alias, _)| format!("workspace: {alias}")));
    for name in crates() {
        let table = manifest(&root().join("crates").join(&name));
        for_tests += lists(&table, &["dev-dependencies"]).into_iter().filter(|(_, what)| asks(what)).count();
        let product = lists(&table, &PRODUCT).into_iter().filter(|(_, what)| asks(what));
        complaints.extend(product.map(|(alias, _)| format!("{name}: {alias}")));
        for (feature, turns_on) in table.get("features").and_then(toml::Value::as_table).into_iter().flatten() {
            let turns_on = turns_on.as_array().expect("a feature is a list");
            if turns_on.iter().any(|on| on.as_str().is_some_and(|on| on.ends_with("/sim"))) {
                complaints.push(format!("{name}: its feature {feature}"));
            }
        }
    }
    assert!(for_tests > 2, "only {for_tests} crates are tested on the simulated machine: the test reads wrongly");
    no_complaints("the feature sim stands in dev-dependencies only", &complaints);
}

#[test]
fn every_crate_has_a_layer() {
    let listed: BTreeSet<String> = rules().layers.into_keys().collect();
    assert_eq!(crates(), listed, "left: crates/*, right: layers.toml");
}

#[test]
fn folders_and_packages_have_the_same_name() {
    for name in crates() {
        let package =
            manifest(&root().join("crates").join(&name))["package"]["name"].as_str().expect("a name").to_owned();
        let expected = if name == "ailurus" { name } else { format!("{PREFIX}{name}") };
        assert_eq!(package, expected);
    }
}

#[test]
fn crates_import_only_lower_layers() {
    let layers = rules().layers;
    let mut complaints = Vec::new();
    let mut arrows = 0;
    for importer in crates() {
        for package in dependencies_of(&importer) {
            let Some(imported) = package.strip_prefix(PREFIX).or((package == "ailurus").then_some("ailurus")) else {
                continue;
            };
            arrows += 1;
            // A crate may import itself for its own tests, to enable features.
            if imported != importer && layers[imported] >= layers[&importer] {
                complaints.push(format!(
                    "{importer} (layer {}) imports {imported} (layer {})",
                    layers[&importer], layers[imported]
                ));
            }
        }
    }
    assert!(arrows > 30, "only {arrows} imports between crates were seen: the test reads the manifests wrongly");
    no_complaints("a crate may import only crates of lower layers", &complaints);
}

/// A change to a service must not rebuild the Kafka API, and a broker must build without it.
#[test]
fn the_kafka_api_imports_no_service() {
    let (mut reached, mut next) = (BTreeSet::new(), vec!["kafka-control".to_owned()]);
    while let Some(importer) = next.pop() {
        let imported =
            dependencies_of(&importer).into_iter().filter_map(|it| Some(it.strip_prefix(PREFIX)?.to_owned()));
        next.extend(imported.filter(|name| reached.insert(name.clone())));
    }
    assert!(reached.contains("kafka") && reached.contains("storage"), "the test reads the manifests wrongly");
    let features = ["mirror", "registry", "schema", "tiering"];
    assert!(features.iter().all(|name| crates().contains(*name)), "the test names a crate that does not exist");
    let complaints: Vec<String> = reached.into_iter().filter(|name| features.contains(&name.as_str())).collect();
    no_complaints("kafka reaches features only through the crate service, also by way of other crates", &complaints);
}

#[test]
fn only_listed_crates_use_restricted_dependencies() {
    let only = rules().only;
    let mut complaints = Vec::new();
    let mut seen = BTreeSet::new();
    for importer in crates() {
        for package in dependencies_of(&importer) {
            // `compio` also stands for `compio-driver`.
            let Some((name, allowed)) =
                only.iter().find(|(name, _)| package == **name || package.starts_with(&format!("{name}-")))
            else {
                continue;
            };
            seen.insert(name.clone());
            if !allowed.contains(&importer) {
                complaints.push(format!("{importer} names {package}, which only {allowed:?} may"));
            }
        }
    }
    no_complaints("[only] of layers.toml", &complaints);
    // Packages that no crate may use cannot have been seen.
    let used = only.into_iter().filter(|(_, allowed)| !allowed.is_empty()).map(|(name, _)| name).collect();
    assert_eq!(seen, used, "left: outside crates that are used, right: [only] of layers.toml");
}

#[test]
fn every_crate_uses_the_lints_of_the_workspace() {
    let lints = manifest(&root())["workspace"]["lints"]["rust"].clone();
    assert_eq!(lints["unsafe_code"].as_str(), Some("deny"));
    for folder in crates().iter().map(|name| format!("crates/{name}")).chain(["xtask".to_owned()]) {
        let table = manifest(&root().join(&folder));
        let own = table.get("lints").and_then(|lints| lints.get("workspace")).and_then(toml::Value::as_bool);
        assert_eq!(own, Some(true), "{folder}/Cargo.toml says `[lints] workspace = true`");
    }
}

/// Returns each package that a build with this selection compiles, with its features.
fn packages_of_build(selection: &[&str]) -> std::collections::BTreeSet<String> {
    let mut tree = std::process::Command::new(env!("CARGO"));
    tree.args(["tree", "--locked", "--edges", "no-dev", "--prefix", "none", "--format", "{p} {f}"]);
    let output = tree.args(selection).current_dir(root()).output().expect("cargo runs");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let lines = String::from_utf8_lossy(&output.stdout).replace(" (*)", "");
    lines.lines().filter(|line| !line.is_empty() && !line.starts_with("xtask ")).map(str::to_owned).collect()
}

#[test]
fn a_broker_without_features_and_the_simulator_leave_the_large_dependencies_out() {
    let has =
        |packages: &BTreeSet<String>, name: &str| packages.iter().any(|line| line.starts_with(&format!("{name} ")));
    let all = packages_of_build(&["--package", "ailurus-broker"]);
    let bare = packages_of_build(&["--package", "ailurus-broker", "--no-default-features"]);
    let simulator = packages_of_build(&["--package", "ailurus-sim"]);
    for name in ["jsonschema", "prost-reflect", "ailurus-tiering", "ailurus-registry", "ailurus-mirror", "parquet"] {
        assert_eq!([&all, &simulator, &bare].map(|build| has(build, name)), [true, true, false], "{name}");
    }
    for name in ["axum", "object_store", "tokio", "hyper"] {
        assert_eq!([&all, &simulator, &bare].map(|build| has(build, name)), [true, false, false], "{name}");
    }
}

/// `cargo run` unifies the features of all default members, and the package and CI build only the
/// binary. With a difference, one of them would compile the program again.
#[test]
fn the_binary_has_the_same_features_however_it_is_selected() {
    let (all, alone) = (packages_of_build(&[]), packages_of_build(&["--package", "ailurus"]));
    assert!(alone.iter().any(|line| line.starts_with("ailurus-broker ")), "the test does not see the packages");
    let complaints: Vec<String> = all.symmetric_difference(&alone).cloned().collect();
    no_complaints("`cargo build` and `cargo build --package ailurus` use the same features", &complaints);
}
