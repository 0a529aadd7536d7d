//! Finds the files of the same crate that a file imports.
//!
//! An import counts for the file that defines the item, also if another file re-exports it. Paths
//! in the code count like a `use`. Code for tests and re-exports alone do not count.

use std::collections::{BTreeMap, BTreeSet};

use crate::tokens::tokens;

/// The names of the modules from the root of the crate to a module.
type ModulePath = Vec<String>;

/// A file of a crate with everything that matters for its imports. Code for tests is left out.
#[derive(Default)]
struct Module {
    file: String,
    children: BTreeSet<String>,
    /// The imports from files of the same crate.
    imports: Vec<Import>,
    /// All paths in the code outside imports, including single names.
    paths: BTreeSet<Vec<String>>,
    /// The names of items that the file defines.
    items: BTreeSet<String>,
}

/// One name that a `use` brings into a module.
struct Import {
    path: Vec<String>,
    /// `*` for all names.
    name: String,
    is_public: bool,
}

/// The files of a crate and what they import from each other.
pub(crate) struct Crate {
    modules: BTreeMap<ModulePath, Module>,
}

impl Crate {
    /// Reads a crate from its files, which are named relative to its folder `src`.
    pub(crate) fn new(sources: &[(String, String)]) -> Crate {
        let all = sources.iter().map(|(file, text)| (module_path(file), Module::new(file, text))).collect();
        let mut whole = Crate { modules: all };
        // Modules for tests are declared in code that was left out.
        let paths: Vec<ModulePath> = whole.modules.keys().cloned().collect();
        for path in paths {
            let is_declared = path.split_last().is_none_or(|(name, parent)| {
                whole.modules.get(parent).is_some_and(|parent| parent.children.contains(name))
            });
            if !is_declared {
                whole.modules.remove(&path);
            }
        }
        whole
    }

    /// Returns the files that each file imports.
    pub(crate) fn graph(&self) -> BTreeMap<&str, BTreeSet<&str>> {
        self.modules.iter().map(|(path, module)| (module.file.as_str(), self.imported_by(path, module))).collect()
    }

    fn imported_by(&self, at: &ModulePath, module: &Module) -> BTreeSet<&str> {
        let is_named = |import: &Import| module.paths.iter().any(|path| path[0] == import.name);
        // A trait may be imported for its methods only, so a private import counts even if its name
        // does not occur. A public import that the file itself does not need only re-exports a
        // name, and does not count.
        let imports = module.imports.iter().filter(|import| !import.is_public || is_named(import));
        let mut found = BTreeSet::new();
        for path in imports.map(|import| &import.path).chain(&module.paths) {
            found.extend(self.definition(at, path, &mut BTreeSet::new()));
        }
        found.remove(module.file.as_str());
        found
    }

    /// Returns the file that defines the item which `path` names in the module `at`. Returns `None`
    /// for a module, and for items of other crates.
    fn definition(
        &self,
        at: &[String],
        path: &[String],
        seen: &mut BTreeSet<(ModulePath, Vec<String>)>,
    ) -> Option<&str> {
        // Two modules may import everything from each other.
        if !seen.insert((at.to_vec(), path.to_vec())) {
            return None;
        }
        let module = self.modules.get(at)?;
        let (name, rest) = path.split_first()?;
        let mut follow = |at: &[String], path: &[String]| self.definition(at, path, seen);
        match name.as_str() {
            "crate" => return follow(&[], rest),
            "self" => return follow(at, rest),
            "super" => return follow(at.split_last()?.1, rest),
            _ => {}
        }
        if module.children.contains(name) {
            return follow(&[at, std::slice::from_ref(name)].concat(), rest);
        }
        if module.items.contains(name) {
            return Some(&module.file);
        }
        if let Some(import) = module.imports.iter().find(|import| import.name == *name && import.path != path) {
            return follow(at, &[&import.path, rest].concat());
        }
        let globs = module.imports.iter().filter(|import| import.name == "*");
        globs.into_iter().find_map(|glob| follow(at, &[&glob.path, path].concat()))
    }
}

impl Module {
    fn new(file: &str, text: &str) -> Module {
        let mut module = Module { file: file.to_owned(), ..Module::default() };
        let code = without_tests(&tokens(text));
        let mut rest = &code[..];
        while let Some((first, after)) = rest.split_first() {
            let end = match *first {
                "use" => {
                    let end = position(after, ";");
                    let is_public = is_public(&code[..code.len() - rest.len()]);
                    module.imports.extend(import_tree(&after[..end], &[], is_public));
                    end
                }
                "mod" if after.get(1) == Some(&";") => {
                    module.children.insert(after[0].to_owned());
                    1
                }
                "struct" | "enum" | "union" | "trait" | "type" | "fn" | "const" | "static" | "macro_rules" => {
                    let name = after.iter().find(|token| !["!", "mut", "unsafe", "async", "extern"].contains(token));
                    module.items.extend(name.map(|name| (*name).to_owned()));
                    0
                }
                _ => module.note_path(rest),
            };
            rest = &after[end..];
        }
        let Module { children, items, imports, .. } = &mut module;
        imports.retain(|import| {
            let first = &import.path[0];
            ["crate", "self", "super"].contains(&first.as_str()) || children.contains(first) || items.contains(first)
        });
        module
    }

    /// Notes the path at the beginning of `code`. Returns the number of its tokens after the first.
    fn note_path(&mut self, code: &[&str]) -> usize {
        let is_name = |token: &str| token.starts_with(|letter: char| letter.is_alphabetic() || letter == '_');
        if !is_name(code[0]) {
            return 0;
        }
        let mut path = vec![code[0].to_owned()];
        let more = code[1..].as_chunks::<2>().0.iter().take_while(|pair| pair[0] == "::" && is_name(pair[1]));
        path.extend(more.map(|pair| pair[1].to_owned()));
        let length = path.len();
        self.paths.insert(path);
        2 * (length - 1)
    }
}

/// Returns the module that a file below `src` contains.
fn module_path(file: &str) -> ModulePath {
    let parts = file.trim_end_matches(".rs").split('/').map(str::to_owned);
    let mut path: Vec<String> = parts.collect();
    if ["lib", "main", "mod"].contains(&path.last().expect("a file has a name").as_str()) {
        path.pop();
    }
    path
}

fn position(code: &[&str], wanted: &str) -> usize {
    code.iter().position(|token| *token == wanted).unwrap_or_else(|| panic!("no {wanted:?} after {:?}", &code[..9]))
}

/// Returns whether `code` ends with `pub` or, for example, `pub(crate)`.
fn is_public(code: &[&str]) -> bool {
    let visibility = if code.last() == Some(&")") { code.iter().rposition(|token| *token == "(") } else { None };
    visibility.map_or(code, |start| &code[..start]).last() == Some(&"pub")
}

/// Returns the names in the tree of a `use`, each with its path.
fn import_tree(tree: &[&str], before: &[String], is_public: bool) -> Vec<Import> {
    let end = tree.iter().position(|token| ["{", "*", "as"].contains(token)).unwrap_or(tree.len());
    let names = tree[..end].iter().filter(|token| **token != "::").map(|name| (*name).to_owned());
    let mut path: Vec<String> = before.iter().cloned().chain(names).collect();
    if tree.get(end) == Some(&"{") {
        let inner = &tree[end + 1..tree.len() - 1];
        return split_at_commas(inner).into_iter().flat_map(|part| import_tree(part, &path, is_public)).collect();
    }
    if path.len() > 1 && path.last().is_some_and(|name| name == "self") {
        path.pop();
    }
    let name = match tree.get(end) {
        Some(&"*") => "*".to_owned(),
        Some(_) => tree[end + 1].to_owned(),
        None => path.last().cloned().unwrap_or_default(),
    };
    vec![Import { path, name, is_public }]
}

/// Splits `code` at the commas that are outside braces.
fn split_at_commas<'a, 'b>(code: &'a [&'b str]) -> Vec<&'a [&'b str]> {
    let mut depth = 0;
    let parts = code.split(|token| {
        depth += i32::from(*token == "{") - i32::from(*token == "}");
        *token == "," && depth == 0
    });
    parts.filter(|part| !part.is_empty()).collect()
}

/// Removes the items that are built for tests only.
fn without_tests<'a>(code: &[&'a str]) -> Vec<&'a str> {
    const FOR_TESTS: [&str; 7] = ["#", "[", "cfg", "(", "test", ")", "]"];
    let mut kept = Vec::new();
    let mut rest = code;
    while !rest.is_empty() {
        if rest.starts_with(&FOR_TESTS) {
            rest = &rest[FOR_TESTS.len()..];
            rest = &rest[item_length(rest)..];
        } else {
            kept.push(rest[0]);
            rest = &rest[1..];
        }
    }
    kept
}

/// Returns the number of tokens of the item at the beginning of `code`: up to its semicolon or its
/// closing brace.
fn item_length(code: &[&str]) -> usize {
    let is_import = code.iter().take_while(|token| !["{", ";"].contains(token)).any(|token| *token == "use");
    let mut depth = 0;
    for (at, token) in code.iter().enumerate() {
        match *token {
            "{" | "(" | "[" => depth += 1,
            "}" | ")" | "]" => depth -= 1,
            _ => {}
        }
        if depth == 0 && (*token == ";" || (*token == "}" && !is_import)) {
            return at + 1;
        }
    }
    code.len()
}
