//! Translates regular expressions that the engine refuses as they are written.

/// Java's POSIX classes, which cover only ASCII, and its other names that the engine lacks.
const JAVA_CLASSES: [(&str, &str); 27] = [
    ("Lower", "a-z"),
    ("Upper", "A-Z"),
    ("ASCII", r"\x00-\x7F"),
    ("Alpha", "a-zA-Z"),
    ("Digit", "0-9"),
    ("Alnum", "a-zA-Z0-9"),
    ("Punct", r"\x21-\x2F\x3A-\x40\x5B-\x60\x7B-\x7E"),
    ("Graph", r"\x21-\x7E"),
    ("Print", r"\x20-\x7E"),
    ("Blank", r"\x20\t"),
    ("Cntrl", r"\x00-\x1F\x7F"),
    ("XDigit", "0-9a-fA-F"),
    ("Space", r"\x20\t-\r"),
    ("javaLowerCase", r"\p{Lowercase}"),
    ("javaUpperCase", r"\p{Uppercase}"),
    ("javaWhitespace", r"\p{White_Space}"),
    ("javaLetter", r"\p{L}"),
    ("javaDigit", r"\p{Nd}"),
    ("javaLetterOrDigit", r"\p{L}\p{Nd}"),
    ("javaAlphabetic", r"\p{Alphabetic}"),
    ("IsAlnum", r"\p{Alphabetic}\p{Nd}"),
    ("LD", r"\p{L}\p{Nd}"),
    ("L1", r"\x00-\xFF"),
    ("InBasicLatin", r"\x00-\x7F"),
    ("InBasic_Latin", r"\x00-\x7F"),
    ("InLatin-1Supplement", r"\x80-\xFF"),
    ("InCJKUnifiedIdeographs", "\u{4e00}-\u{9fff}"),
];

/// Java's escapes for classes, which cover only ASCII unless they list more, and for two
/// characters.
const JAVA_ESCAPES: [(char, &str); 7] = [
    ('d', "0-9"),
    ('w', "0-9a-zA-Z_"),
    ('s', r"\x20\t-\r"),
    ('h', "\\t\\p{Zs}\u{180e}"),
    ('v', "\\n-\\r\\x85\u{2028}\u{2029}"),
    ('e', r"\x1B"),
    ('a', r"\x07"),
];

/// Rewrites the forms of Java's `Pattern` that fancy-regex reads otherwise. Atomic groups and
/// possessive quantifiers become ordinary ones, which match at least the same texts.
pub(super) fn from_java(pattern: &str) -> String {
    let (mut out, mut rest, mut classes) = (String::new(), pattern, 0_usize);
    let mut follows_quantifier = false;
    while let Some(first) = rest.chars().next() {
        let (token, length) = match first {
            '\\' => java_escape(rest),
            '(' if classes == 0 && rest.starts_with("(?>") => ("(?:".to_owned(), 3),
            '+' if follows_quantifier => (String::new(), 1),
            _ => (first.to_string(), first.len_utf8()),
        };
        classes = (classes + usize::from(first == '[')).saturating_sub(usize::from(first == ']'));
        follows_quantifier = classes == 0 && matches!(first, '*' | '+' | '?' | '}') && !token.is_empty();
        out.push_str(&token);
        rest = &rest[length..];
    }
    out
}

/// Returns the translation of the escape with which `text` begins, and its length in `text`.
fn java_escape(text: &str) -> (String, usize) {
    let Some(mark) = text.chars().nth(1) else { return (text.to_owned(), text.len()) };
    let (after, length) = (&text[1 + mark.len_utf8()..], 1 + mark.len_utf8());
    let class = |ranges: &str| format!("[{}{ranges}]", if mark.is_ascii_uppercase() { "^" } else { "" });
    let braced =
        after.strip_prefix('{').and_then(|it| it.split_once('}')).map(|(name, _)| (name, length + name.len() + 2));
    match (mark, braced) {
        ('Q', _) => {
            let quoted = after.split(r"\E").next().unwrap_or_default();
            (quoted.chars().map(literal).collect(), text.len().min(length + quoted.len() + 2))
        }
        ('p' | 'P', Some((name, length))) => match JAVA_CLASSES.iter().find(|(known, _)| *known == name) {
            Some((_, ranges)) => (class(ranges), length),
            // A block is read as the script of the same name.
            None => {
                (format!(r"\{mark}{{{}}}", name.strip_prefix("Is").or(name.strip_prefix("In")).unwrap_or(name)), length)
            }
        },
        ('x', Some((digits, length)))
            if let Some(letter) = u32::from_str_radix(digits, 16).ok().and_then(char::from_u32) =>
        {
            (literal(letter), length)
        }
        ('0', _) => {
            let digits = after.bytes().take(3).take_while(|byte| matches!(byte, b'0'..=b'7')).count();
            (format!(r"\x{:02X}", u8::from_str_radix(&after[..digits], 8).unwrap_or(0)), length + digits)
        }
        ('A', _) => ("^".to_owned(), length),
        ('z', _) => ("$".to_owned(), length),
        ('Z', _) => (r"(?:\r?\n)?$".to_owned(), length),
        ('R', _) => ("(?:\\r\\n|[\\n-\\r\\x85\u{2028}\u{2029}])".to_owned(), length),
        _ if !mark.is_ascii_alphanumeric() => (literal(mark), length),
        _ => match JAVA_ESCAPES.iter().find(|(known, _)| *known == mark.to_ascii_lowercase()) {
            Some((_, ranges)) => (class(ranges), length),
            None => (text[..length].to_owned(), length),
        },
    }
}

fn literal(letter: char) -> String {
    if letter.is_ascii() && !letter.is_ascii_alphanumeric() {
        format!(r"\x{:02X}", letter as u8)
    } else {
        letter.to_string()
    }
}

/// Rewrites the forms that JavaScript accepts only without its flag `u`: a hyphen beside a class
/// such as `\w`, a brace outside of a quantifier, and `[^]`.
pub(super) fn strict(pattern: &str) -> String {
    let starts_class =
        |text: &str| text.strip_prefix('\\').is_some_and(|it| it.starts_with(['w', 'W', 'd', 'D', 's', 'S']));
    let (mut out, mut rest, mut previous) = (String::new(), pattern, "");
    let (mut is_in_class, mut is_in_braces) = (false, false);
    while let Some(first) = rest.chars().next() {
        let escaped = rest.strip_prefix('\\').and_then(|it| it.chars().next()).map_or(0, char::len_utf8);
        let length = if !is_in_class && rest.starts_with("[^]") { 3 } else { first.len_utf8() + escaped };
        let (token, after) = rest.split_at(length);
        let takes_braces =
            matches!(previous, r"\p" | r"\P" | r"\u") || after.starts_with(|it: char| it.is_ascii_digit());
        out.push_str(match token {
            "[^]" => r"[\s\S]",
            "-" if is_in_class && (starts_class(previous) || starts_class(after)) => r"\-",
            "{" if !takes_braces => r"\{",
            "}" if !is_in_braces => r"\}",
            _ => token,
        });
        is_in_braces = if token == "{" { takes_braces } else { is_in_braces && token != "}" };
        is_in_class = token == "[" || (is_in_class && token != "]");
        (previous, rest) = (token, after);
    }
    out
}
