//! Checks that folders show the parts of a crate, and that names are unique.

use std::collections::{BTreeMap, BTreeSet};

use crate::repository::{files, no_complaints, read, root, short};

/// The maximum number of files directly in the `src` of a crate.
const FILES_MAX: usize = 15;

/// Returns the path and the text of each file in the `src` of a crate, except generated ones.
fn sources() -> Vec<(String, String)> {
    let is_source = |name: &str| name.starts_with("crates/") && name.contains("/src/") && !name.contains("/generated/");
    files(&[".rs"]).iter().map(|path| (short(path), read(path))).filter(|(name, _)| is_source(name)).collect()
}

/// Returns the name of the type that `line` declares, with any visibility.
fn declared_type(line: &str) -> Option<&str> {
    let mut words = line.split_whitespace().skip_while(|word| *word == "unsafe" || word.starts_with("pub"));
    let (keyword, rest) = (words.next()?, words.next()?);
    // An indented alias without a visibility is an associated type, whose name its trait gives.
    let is_associated = line.starts_with(' ') && line.trim_start().starts_with("type ");
    let is_type = ["struct", "enum", "union", "trait", "type"].contains(&keyword) && !is_associated;
    let name = rest.split(|letter: char| !letter.is_alphanumeric()).next()?;
    (is_type && name.starts_with(char::is_uppercase)).then_some(name)
}

/// Returns the lines of a file that are outside its tests.
fn lines_outside_tests<'a>(file: &str, text: &'a str) -> impl Iterator<Item = &'a str> {
    let is_test_file = file.ends_with("/tests.rs") || file.contains("/tests/");
    text.lines().take_while(move |line| !is_test_file && !line.ends_with("mod tests {"))
}

#[test]
fn a_crate_has_few_files_outside_its_folders() {
    let mut counts = BTreeMap::<String, usize>::new();
    for (name, _) in sources() {
        if let Some(folder) = name.rsplit_once('/').map(|(folder, _)| folder).filter(|it| it.ends_with("/src")) {
            *counts.entry(folder.to_owned()).or_default() += 1;
        }
    }
    assert!(counts.contains_key("crates/rt/src"), "the test does not see the crates");
    let crowded = counts.iter().filter(|(_, count)| **count > FILES_MAX);
    let complaints: Vec<String> = crowded.map(|(folder, count)| format!("{folder}: {count} files")).collect();
    no_complaints(&format!("a crate has at most {FILES_MAX} files directly in src"), &complaints);
}

#[test]
fn no_two_types_have_the_same_name() {
    let (sources, mut places) = (sources(), BTreeMap::<&str, Vec<&str>>::new());
    for (file, text) in &sources {
        let names = lines_outside_tests(file, text).filter_map(declared_type);
        names.for_each(|name| places.entry(name).or_default().push(file));
    }
    for name in ["Sharded", "FetchSession", "SizeClass"] {
        assert!(places.contains_key(name), "the test does not see types with the visibility of {name}");
    }
    let repeated = places.iter().filter(|(_, files)| files.len() > 1);
    let complaints: Vec<String> = repeated.map(|(name, files)| format!("{name}: {}", files.join(", "))).collect();
    no_complaints("the name of a type says which one is meant", &complaints);
}

/// Features record their state in progress entries, whose payload has no meaning for a replica.
#[test]
fn the_replica_names_neither_tiers_nor_mirrors() {
    let names_feature = |line: &str| {
        let line = line.to_lowercase().replace("frontier", "");
        line.contains("tier") || line.contains("mirror")
    };
    assert!(names_feature("use TierEntry;") && !names_feature("log.frontiers()"));
    let mut sources = sources();
    sources.retain(|(file, _)| file.starts_with("crates/replica/"));
    assert!(!sources.is_empty(), "the test does not see the crate");
    let mut complaints = Vec::new();
    for (file, text) in &sources {
        let lines = text.lines().chain([file.as_str()]).filter(|line| names_feature(line));
        complaints.extend(lines.map(|line| format!("{file}: {}", line.trim())));
    }
    no_complaints("`replica` knows only progress entries", &complaints);
}

#[test]
fn the_glossary_defines_each_term_once_and_names_existing_code() {
    let (glossary, sources) = (read(&root().join("docs/glossary.md")), sources());
    let exists = |path: &str| {
        let parts: Vec<&str> = path.split("::").collect();
        let folder = if parts[0] == "sim" { "sim/src".to_owned() } else { format!("crates/{}/src", parts[0]) };
        let module = root().join(&folder).join(parts[1..].join("/"));
        let declares = |text: &str, name: &str| {
            ["struct", "enum", "trait", "type", "fn"].iter().any(|keyword| text.contains(&format!("{keyword} {name}")))
        };
        let is_item = || sources.iter().any(|(_, text)| declares(text, parts[parts.len() - 1]));
        module.is_dir() || module.with_extension("rs").is_file() || is_item()
    };
    let (mut terms, mut complaints) = (BTreeSet::new(), Vec::new());
    for row in glossary.lines().filter(|line| line.starts_with("| ") && !line.starts_with("| term | meaning")) {
        let columns: Vec<&str> = row.split('|').map(str::trim).collect();
        if !terms.insert(columns[1]) {
            complaints.push(format!("{} is defined twice", columns[1]));
        }
        let paths = columns[3].split('`').skip(1).step_by(2).filter(|path| path.contains("::"));
        complaints.extend(paths.filter(|path| !exists(path)).map(|path| format!("{path} does not exist")));
    }
    assert!(terms.contains("shard"), "the test does not see the terms");
    no_complaints("docs/glossary.md", &complaints);
}
