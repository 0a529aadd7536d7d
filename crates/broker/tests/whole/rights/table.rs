//! Reads the tables of `docs/reference/rights.md`.

use std::ops::RangeInclusive;

use ailurus_security::acl::{Operation, ResourceType};
use ailurus_wire::{ApiKey, ErrorCode};

const PAGE: &str = include_str!("../../../../../docs/reference/rights.md");

pub(super) type Right = (Operation, ResourceType);

/// One line of a table.
#[derive(Clone, Debug)]
pub(super) struct Row {
    pub(super) api: ApiKey,
    pub(super) versions: RangeInclusive<i16>,
    pub(super) case: &'static str,
    /// The rights of which one is needed. Empty if none is needed.
    pub(super) rights: Vec<Right>,
    /// `None` if the information is omitted without an error.
    pub(super) error: Option<ErrorCode>,
}

/// Returns the rows of all tables, in the order of the page.
pub(super) fn rows() -> Vec<Row> {
    PAGE.lines().filter(|line| line.starts_with("| ") && !line.starts_with("| API |")).map(row).collect()
}

fn row(line: &'static str) -> Row {
    let ["", api, versions, case, rights, error, ""] = line.split('|').map(str::trim).collect::<Vec<_>>()[..] else {
        panic!("a row has five cells: {line}")
    };
    let (first, last) = versions.split_once('-').unwrap_or((versions, versions));
    Row {
        api: named(api, ApiKey::ALL.iter().copied(), |api| api.name().to_owned()),
        versions: first.parse().unwrap()..=last.parse().unwrap(),
        case,
        rights: rights.split(" or ").filter(|text| *text != "none").map(right).collect(),
        error: (!["", "omitted"].contains(&error)).then(|| named(error, all_errors(), |code| code.name().to_owned())),
    }
}

fn right(text: &str) -> Right {
    let (operation, resource_type) = text.split_once(" on ").unwrap();
    (
        named(operation, Operation::EACH, |it| it.to_string()),
        named(resource_type, ResourceType::EACH, |it| it.to_string()),
    )
}

pub(super) fn all_errors() -> impl Iterator<Item = ErrorCode> {
    (-1..200).map(ErrorCode::from_code)
}

/// Returns the value whose name is `text`.
pub(super) fn named<T: Copy>(text: &str, all: impl IntoIterator<Item = T>, name: fn(T) -> String) -> T {
    all.into_iter().find(|value| name(*value) == text).unwrap_or_else(|| panic!("{text} is unknown"))
}
