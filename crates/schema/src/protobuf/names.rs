//! Chooses the names by which a printed file refers to types and options.

use std::collections::BTreeSet;

use prost_reflect::FileDescriptor;

/// The words that the parser would not take as the start of a type's name.
const KEYWORDS: &str = "bool bytes double enum extend extensions fixed32 fixed64 float group int32 int64 map message \
    oneof option optional repeated required reserved sfixed32 sfixed64 sint32 sint64 stream string uint32 uint64";

/// The full names that can hide another name: packages, types, services and extensions.
pub(super) struct ProtoNames {
    package: String,
    all: BTreeSet<String>,
    /// The fields, oneofs, values of enums and methods. They hide no type of a field.
    members: BTreeSet<String>,
}

impl ProtoNames {
    pub(super) fn new(file: &FileDescriptor) -> Self {
        let (pool, mut all) = (file.parent_pool(), BTreeSet::new());
        for file in pool.files() {
            all.extend(scopes(file.package_name()).map(str::to_owned));
        }
        all.extend(pool.all_messages().map(|it| it.full_name().to_owned()));
        all.extend(pool.all_enums().map(|it| it.full_name().to_owned()));
        all.extend(pool.all_extensions().map(|it| it.full_name().to_owned()));
        all.extend(pool.services().map(|it| it.full_name().to_owned()));
        let mut members = BTreeSet::new();
        for message in pool.all_messages().filter(|message| message.parent_file() == *file) {
            members.extend(message.fields().map(|it| it.full_name().to_owned()));
            members.extend(message.oneofs().map(|it| it.full_name().to_owned()));
        }
        pool.all_enums().for_each(|it| members.extend(it.values().map(|value| value.full_name().to_owned())));
        file.services().for_each(|it| members.extend(it.methods().map(|method| method.full_name().to_owned())));
        Self { package: file.package_name().to_owned(), all, members }
    }

    /// Returns a short name that means `full_name` inside `scope`. A leading dot is ignored.
    pub(super) fn relative(&self, full_name: &str, scope: &str) -> String {
        self.shortest(full_name, scope, &|_, _| true)
    }

    /// Like [`ProtoNames::relative`] for an option, an extended message or the type of a method.
    /// The library looks the name up in `scope`. `protoc` does so in `lookup`, among all symbols.
    pub(super) fn of_symbol(&self, full_name: &str, [scope, lookup]: [&str; 2]) -> String {
        self.shortest(full_name, scope, &|name, full_name| {
            let mut candidates = scopes(lookup).map(|outer| scoped(outer, name)).take_while(|it| it != full_name);
            let is_hidden = !name.contains('.') && candidates.any(|it| self.members.contains(&it));
            !is_hidden && self.resolves(name, lookup, full_name)
        })
    }

    fn shortest(&self, full_name: &str, scope: &str, allows: &dyn Fn(&str, &str) -> bool) -> String {
        let full_name = full_name.trim_start_matches('.');
        let mut own_scopes = scopes(scope).take_while(|outer| outer.len() >= self.package.len());
        let short = own_scopes.find_map(|outer| full_name.strip_prefix(outer)?.strip_prefix('.'));
        let is_right = |name: &&str| self.resolves(name, scope, full_name) && allows(name, full_name);
        short.into_iter().chain([full_name]).find(is_right).map_or_else(|| format!(".{full_name}"), str::to_owned)
    }

    /// Returns whether `name` means `full_name`. The innermost scope with its first part decides.
    fn resolves(&self, name: &str, scope: &str, full_name: &str) -> bool {
        let first = name.split('.').next().unwrap_or_default();
        let decisive = scopes(scope).find(|outer| self.all.contains(&scoped(outer, first)));
        decisive.is_some_and(|outer| scoped(outer, name) == full_name) && !KEYWORDS.split(' ').any(|it| it == first)
    }
}

/// Returns the full name of `name` in `scope`, which may be empty.
pub(super) fn scoped(scope: &str, name: &str) -> String {
    if scope.is_empty() { name.to_owned() } else { format!("{scope}.{name}") }
}

/// Returns `scope` and the scopes around it, from the innermost to the empty one.
fn scopes(scope: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(Some(scope), |inner| {
        (!inner.is_empty()).then(|| inner.rsplit_once('.').map_or("", |(outer, _)| outer))
    })
}

/// Returns the name that a field has in JSON unless it declares another one.
pub(super) fn default_json_name(field_name: &str) -> String {
    let (first, rest) = field_name.split_once('_').unwrap_or((field_name, ""));
    first.to_owned() + &capitalized(rest)
}

/// Returns the name of the message that a `map` field declares for its entries.
pub(super) fn entry_name(field_name: &str) -> String {
    capitalized(field_name) + "Entry"
}

/// Joins the words of an ASCII name, which `_` separates, each with a capital letter.
fn capitalized(name: &str) -> String {
    name.split('_')
        .filter_map(|word| word.split_at_checked(1))
        .map(|(first, rest)| first.to_uppercase() + rest)
        .collect()
}

pub(super) fn is_identifier(name: &str) -> bool {
    name.starts_with(|first: char| !first.is_ascii_digit())
        && name.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}
