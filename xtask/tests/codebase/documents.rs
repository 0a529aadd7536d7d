//! Checks that the documents refer only to existing things: the targets of links, and the paths in
//! back quotes.

use std::path::{Path, PathBuf};

use crate::repository::{files, manifest, no_complaints, read, root, short};

/// The folders whose paths are checked if a page names them in back quotes.
const FOLDERS: [&str; 9] = ["crates/", "docs/", "compat/", "bench/", "fuzz/", "xtask/", "tests/", "src/", ".ci/"];

fn pages() -> Vec<PathBuf> {
    files(&[".md"])
}

/// Returns the targets of `[text](target)` that are files of the repository, without their anchors.
fn links(text: &str) -> impl Iterator<Item = &str> {
    text.split("](").skip(1).filter_map(|rest| rest.split(')').next()).filter_map(|target| {
        let path = target.split('#').next().unwrap_or_default();
        (!path.is_empty() && !target.contains("://") && !target.starts_with("mailto:")).then_some(path)
    })
}

/// Returns the texts in back quotes that look like paths of the repository, without patterns and
/// placeholders.
fn quoted_paths(text: &str) -> impl Iterator<Item = &str> {
    text.split('`').skip(1).step_by(2).filter(|quoted| {
        FOLDERS.iter().any(|folder| quoted.starts_with(folder)) && !quoted.contains(['*', '<', ' ', '{', '\n', ':'])
    })
}

fn exists(page: &Path, path: &str) -> bool {
    page.parent().expect("a page lies in a folder").join(path).exists() || root().join(path).exists()
}

#[test]
fn links_lead_to_existing_files() {
    let mut complaints = Vec::new();
    for page in pages() {
        let text = read(&page);
        for target in links(&text) {
            let from = page.parent().expect("a page lies in a folder");
            if !from.join(target).exists() {
                complaints.push(format!("{}: {target}", short(&page)));
            }
        }
    }
    no_complaints("a link leads to a file", &complaints);
}

#[test]
fn quoted_paths_exist() {
    let mut complaints = Vec::new();
    for page in pages() {
        for path in quoted_paths(&read(&page)) {
            if !exists(&page, path) {
                complaints.push(format!("{}: {path}", short(&page)));
            }
        }
    }
    no_complaints("a path in back quotes exists, seen from the root or from the page", &complaints);
}

/// Returns the numbers of safety rules that a text refers to, as in "(S4, S5)".
fn safety_rules(text: &str) -> impl Iterator<Item = &str> {
    let numbers = text.split(|letter: char| !letter.is_alphanumeric()).filter_map(|word| word.strip_prefix('S'));
    numbers.filter(|number| !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit()))
}

#[test]
fn safety_rules_that_comments_name_exist() {
    let page = read(&root().join("docs/safety.md"));
    let (mut complaints, mut found) = (Vec::new(), 0);
    for file in files(&[".rs"]) {
        for number in safety_rules(&read(&file)) {
            found += 1;
            if !page.contains(&format!("| S{number} |")) {
                complaints.push(format!("{}: S{number}", short(&file)));
            }
        }
    }
    no_complaints("a safety rule that a comment names is in docs/safety.md", &complaints);
    assert!(found > 0, "no comment names a safety rule, so this test looks for the wrong text");
}

#[test]
fn the_architecture_names_every_crate() {
    let text = read(&root().join("docs/ARCHITECTURE.md"));
    let folder = std::fs::read_dir(root().join("crates")).expect("the repository has crates");
    for name in folder.map(|entry| entry.expect("an entry").file_name().to_string_lossy().into_owned()) {
        assert!(text.contains(&format!("`{name}`")), "docs/ARCHITECTURE.md does not name `{name}`");
    }
}

/// The first command in the README does not name a program, so the workspace must declare which one
/// cargo runs.
#[test]
fn cargo_run_runs_the_broker() {
    let manifests =
        files(&["Cargo.toml"]).into_iter().map(|path| manifest(path.parent().expect("it lies in a folder")));
    let defaults: Vec<_> = manifests
        .filter_map(|manifest| Some(manifest.get("package")?.get("default-run")?.as_str()?.to_owned()))
        .collect();
    assert_eq!(defaults, ["ailurus"]);
    assert!(read(&root().join("README.md")).contains("\ncargo run -- start --mode dev\n"));
}
