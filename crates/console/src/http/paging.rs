//! The part of a long list that a request asks for.

use serde::de::Error;
use serde::{Deserialize, Deserializer};

/// The number of items in a page, unless the request names another.
const LIMIT_DEFAULT: usize = 50;
/// The largest number of items in a page.
const LIMIT_MAX: usize = 500;
/// The longest text that is searched for, in characters.
const SEARCH_CHARS_MAX: usize = 256;

/// A search in the names of a list, and a page of its result.
#[derive(Clone, Debug, Default, Deserialize)]
#[cfg_attr(test, derive(utoipa::IntoParams), into_params(parameter_in = Query))]
pub(crate) struct Paging {
    /// Only names that contain this text, in any case.
    #[serde(default, deserialize_with = "search")]
    #[cfg_attr(test, param(max_length = 256))]
    search: String,
    /// The number of items to skip.
    #[serde(default)]
    offset: u32,
    /// The largest number of items to return.
    #[serde(default, deserialize_with = "limit")]
    #[cfg_attr(test, param(minimum = 1, maximum = 500, default = 50))]
    limit: Option<usize>,
}

impl Paging {
    /// Returns whether the search finds `name`.
    pub(crate) fn matches(&self, name: &str) -> bool {
        self.search.is_empty() || name.to_lowercase().contains(&self.search)
    }

    /// Returns the number of all items, and those of the page.
    pub(crate) fn cut<T>(&self, items: Vec<T>) -> (usize, Vec<T>) {
        let limit = self.limit.unwrap_or(LIMIT_DEFAULT);
        (items.len(), items.into_iter().skip(self.offset as usize).take(limit).collect())
    }
}

fn search<'a, D: Deserializer<'a>>(input: D) -> Result<String, D::Error> {
    let text = String::deserialize(input)?;
    match text.chars().count() <= SEARCH_CHARS_MAX {
        true => Ok(text.to_lowercase()),
        false => Err(D::Error::custom(format!("a search has at most {SEARCH_CHARS_MAX} characters"))),
    }
}

fn limit<'a, D: Deserializer<'a>>(input: D) -> Result<Option<usize>, D::Error> {
    match usize::deserialize(input)? {
        limit @ 1..=LIMIT_MAX => Ok(Some(limit)),
        _ => Err(D::Error::custom(format!("a page has from 1 to {LIMIT_MAX} items"))),
    }
}
