//! Splits a JAAS file of Java into its sections and entries:
//!
//! ```text
//! KafkaServer {
//!     org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";
//! };
//! ```
//!
//! The file contains passwords, so errors never quote it.

/// A named list of login modules.
#[derive(PartialEq, Eq)]
pub(crate) struct JaasSection {
    pub(crate) name: String,
    /// Each entry in the syntax of `sasl.jaas.config`, without comments.
    pub(crate) entries: Vec<String>,
}

const SYNTAX: &str = "a JAAS file has sections of the form NAME { MODULE required OPTION=\"VALUE\"; };";

/// Returns the sections of a file in their order.
pub(crate) fn parse(text: &str) -> Result<Vec<JaasSection>, &'static str> {
    let (mut sections, mut open, mut piece) = (Vec::new(), None::<JaasSection>, String::new());
    let mut rest = text;
    while let Some(first) = rest.chars().next() {
        let (token, after) = rest.split_at(token_length(rest).ok_or(SYNTAX)?);
        rest = after;
        match (first, &mut open) {
            ('/', _) if token.len() > 1 => piece.push(' '),
            ('{', None) => {
                let name = std::mem::take(&mut piece).trim().trim_matches('"').to_owned();
                open = Some(JaasSection { name, entries: Vec::new() });
            }
            (';', Some(section)) => section.entries.push(format!("{};", std::mem::take(&mut piece).trim())),
            ('}', Some(_)) if piece.trim().is_empty() => sections.extend(open.take()),
            (';', None) if piece.trim().is_empty() => {}
            ('{' | '}' | ';', _) => return Err(SYNTAX),
            _ => piece.push_str(token),
        }
    }
    if open.is_none() && piece.trim().is_empty() { Ok(sections) } else { Err(SYNTAX) }
}

/// Returns the length in bytes of the comment, quotation or character with which `text` begins.
/// Returns `None` if it does not end.
fn token_length(text: &str) -> Option<usize> {
    let first = text.chars().next()?;
    if text.starts_with("//") {
        return Some(text.find(['\n', '\r']).unwrap_or(text.len()));
    }
    if let Some(comment) = text.strip_prefix("/*") {
        return Some(comment.find("*/")? + 4);
    }
    if !['"', '\''].contains(&first) {
        return Some(first.len_utf8());
    }
    let mut inside = text.char_indices().skip(1);
    loop {
        match inside.next()? {
            (_, '\\') => drop(inside.next()),
            (at, end) if end == first => return Some(at + 1),
            _ => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_are_removed_and_quotations_kept() {
        let text = "// a { b\r\nA { m required /* x; */ p=\"a//b;}\\\"\";\r\n n optional; };\nb.A {};";
        let sections = parse(text).unwrap();
        assert_eq!(sections.iter().map(|it| &it.name[..]).collect::<Vec<_>>(), ["A", "b.A"]);
        assert_eq!(sections[0].entries, ["m required   p=\"a//b;}\\\"\";", "n optional;"]);
        for wrong in ["A {", "A { m required };", "A { m p=\"x; };", "m required;", "A { B { }; };", "/* A"] {
            assert!(parse(wrong).is_err(), "{wrong}");
        }
    }
}
