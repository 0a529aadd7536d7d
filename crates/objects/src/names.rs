//! The names that a listing returns.

/// Maximum number of names in a page, which is also the maximum of S3.
pub(crate) const PAGE_NAMES_MAX: usize = 1000;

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
    let of_s3 = retain_plain(xml, ("<Contents>", "</Contents>"), ("<Key>", "</Key>"));
    retain_plain(&of_s3, ("<Blob>", "</Blob>"), ("<Name>", "</Name>"))
}

/// Returns the text between the first `open` and the next `close`.
pub(crate) fn between<'a>(text: &'a str, (open, close): (&str, &str)) -> Option<&'a str> {
    Some(text.split_once(open)?.1.split_once(close)?.0)
}

/// XML escapes `<` in text, so a name cannot contain one of the tags.
fn retain_plain(xml: &str, (open, close): (&str, &str), name_tags: (&str, &str)) -> String {
    let (mut kept, mut rest) = (String::with_capacity(xml.len()), xml);
    while let Some((before, inside)) = rest.split_once(open)
        && let Some((object, after)) = inside.split_once(close)
    {
        kept.push_str(before);
        if between(object, name_tags).is_some_and(is_plain) {
            kept.extend([open, object, close]);
        }
        rest = after;
    }
    kept + rest
}
