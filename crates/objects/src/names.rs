//! The names that a listing returns, and those that the response to a bulk deletion confirms.

use std::collections::BTreeSet;

/// Maximum number of names in a page, which is also the maximum of S3.
pub(crate) const PAGE_NAMES_MAX: usize = 1000;

/// The tags around the name of an object in the XML of S3.
const KEY_TAGS: (&str, &str) = ("<Key>", "</Key>");

/// Returns whether `name` is a relative path whose parts need no escaping in a URL or in XML.
/// All prefixes and all names that the broker writes are plain.
pub(crate) fn is_plain(name: &str) -> bool {
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || b"-._=".contains(&byte);
    name.split('/').all(|part| !matches!(part, "" | "." | "..") && part.bytes().all(is_allowed))
}

/// Removes the objects whose names are not plain from the XML of a listing.
///
/// The library rejects a whole page, and with it the token of the next page, because of a single
/// name like `a//b`. It also reports the folder marker `a/` as the object `a`.
pub(crate) fn without_odd_objects(xml: &str) -> String {
    let of_s3 = retain(xml, ("<Contents>", "</Contents>"), KEY_TAGS, &mut is_plain);
    retain(&of_s3, ("<Blob>", "</Blob>"), ("<Name>", "</Name>"), &mut is_plain)
}

/// Returns the `response` to a bulk deletion of S3 with exactly the keys of the `request`. A key
/// that the store has not mentioned gets the error `NoSuchKey`, which the caller checks.
///
/// The library takes such a key for deleted, and panics if an error names a key that it has not
/// sent.
pub(crate) fn with_each_key(request: &str, response: &str) -> String {
    let mut missing: BTreeSet<&str> =
        request.split(KEY_TAGS.0).filter_map(|rest| Some(rest.split_once(KEY_TAGS.1)?.0)).collect();
    let Some((results, _)) = response.rsplit_once("</DeleteResult>") else { return response.to_owned() };
    let results = retain(results, ("<Error>", "</Error>"), KEY_TAGS, &mut |key| missing.remove(key));
    let mut results = retain(&results, ("<Deleted>", "</Deleted>"), KEY_TAGS, &mut |key| missing.remove(key));
    for key in missing {
        results.extend(["<Error><Key>", key, "</Key><Code>NoSuchKey</Code><Message>unconfirmed</Message></Error>"]);
    }
    results + "</DeleteResult>"
}

/// Returns the text between the first `open` and the next `close`.
pub(crate) fn between<'a>(text: &'a str, (open, close): (&str, &str)) -> Option<&'a str> {
    Some(text.split_once(open)?.1.split_once(close)?.0)
}

/// XML escapes `<` in text, so a name cannot contain one of the tags.
fn retain(
    xml: &str,
    (open, close): (&str, &str),
    name_tags: (&str, &str),
    is_kept: &mut dyn FnMut(&str) -> bool,
) -> String {
    let (mut kept, mut rest) = (String::with_capacity(xml.len()), xml);
    while let Some((before, inside)) = rest.split_once(open)
        && let Some((object, after)) = inside.split_once(close)
    {
        kept.push_str(before);
        if between(object, name_tags).is_some_and(&mut *is_kept) {
            kept.extend([open, object, close]);
        }
        rest = after;
    }
    kept + rest
}
