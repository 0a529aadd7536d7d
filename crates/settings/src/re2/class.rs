//! Sets of characters, and the names that RE2 has for some of them.
//!
//! There are no Unicode tables. A Unicode class has only its members in ASCII, and only the letters
//! of ASCII have another case.

use std::fmt::{self, Write};

/// The highest code point.
pub(super) const CODE_MAX: u32 = char::MAX as u32;

/// Code points that Java's strings can contain, but that are no characters.
const SURROGATES: (u32, u32) = (0xd800, 0xdfff);

/// The two characters outside ASCII whose other case is in it: the Kelvin sign and the long s.
const FOLDED_TO_ASCII: [(char, char); 2] = [('k', '\u{212a}'), ('s', '\u{17f}')];

/// The general categories of Unicode that have members in ASCII. Each pair of bytes is a range.
const CATEGORIES: [(&str, &str); 13] = [
    ("Cc", "\0\x1f\x7f\x7f"),
    ("Ll", "az"),
    ("Lu", "AZ"),
    ("Nd", "09"),
    ("Pc", "__"),
    ("Pd", "--"),
    ("Pe", "))]]}}"),
    ("Po", "!#%'**,,./:;?@\\\\"),
    ("Ps", "(([[{{"),
    ("Sc", "$$"),
    ("Sk", "^^``"),
    ("Sm", "++<>||~~"),
    ("Zs", "  "),
];

/// The categories and scripts that RE2/J knows and that have no members in ASCII.
const BEYOND_ASCII: &str = "Cf Co Cs Lm Lo Lt M Mc Me Mn Nl No Pf Pi So Zl Zp Arabic Armenian Avestan Balinese Bamum \
    Batak Bengali Bopomofo Brahmi Braille Buginese Buhid Canadian_Aboriginal Carian Cham Cherokee Coptic Cuneiform \
    Cypriot Cyrillic Deseret Devanagari Egyptian_Hieroglyphs Ethiopic Georgian Glagolitic Gothic Greek Gujarati \
    Gurmukhi Han Hangul Hanunoo Hebrew Hiragana Imperial_Aramaic Inherited Inscriptional_Pahlavi \
    Inscriptional_Parthian Javanese Kaithi Kannada Katakana Kayah_Li Kharoshthi Khmer Lao Lepcha Limbu Linear_B Lisu \
    Lycian Lydian Malayalam Mandaic Meetei_Mayek Mongolian Myanmar New_Tai_Lue Nko Ogham Ol_Chiki Old_Italic \
    Old_Persian Old_South_Arabian Old_Turkic Oriya Osmanya Phags_Pa Phoenician Rejang Runic Samaritan Saurashtra \
    Shavian Sinhala Sundanese Syloti_Nagri Syriac Tagalog Tagbanwa Tai_Le Tai_Tham Tai_Viet Tamil Telugu Thaana Thai \
    Tibetan Tifinagh Ugaritic Unknown Vai Yi";

/// A set of code points. It is displayed as a class in the syntax of `regex_lite`.
#[derive(Clone, Default)]
pub(super) struct CharacterClass {
    /// Ranges with both ends included, in any order. They may overlap.
    ranges: Vec<(u32, u32)>,
}

impl CharacterClass {
    /// Returns the code points from `first` to `last`.
    pub(super) fn range(first: u32, last: u32) -> CharacterClass {
        CharacterClass { ranges: vec![(first, last)] }
    }

    /// Returns the class `\d`, `\s` or `\w`.
    pub(super) fn perl(letter: char) -> Option<CharacterClass> {
        match letter {
            'd' => CharacterClass::posix("digit"),
            's' => Some(CharacterClass::of_pairs("\t\n\x0c\r  ")),
            'w' => CharacterClass::posix("word"),
            _ => None,
        }
    }

    /// Returns the class `[:name:]`.
    pub(super) fn posix(name: &str) -> Option<CharacterClass> {
        Some(CharacterClass::of_pairs(match name {
            "alnum" => "09AZaz",
            "alpha" => "AZaz",
            "ascii" => "\0\x7f",
            "blank" => "\t\t  ",
            "cntrl" => "\0\x1f\x7f\x7f",
            "digit" => "09",
            "graph" => "!~",
            "lower" => "az",
            "print" => " ~",
            "punct" => "!/:@[`{~",
            "space" => "\t\r  ",
            "upper" => "AZ",
            "word" => "09AZ__az",
            "xdigit" => "09AFaf",
            _ => return None,
        }))
    }

    /// Returns the class `\p{name}`.
    pub(super) fn unicode(name: &str) -> Option<CharacterClass> {
        let categories = CATEGORIES.iter().filter(|(category, _)| !name.is_empty() && category.starts_with(name));
        match (name, String::from_iter(categories.map(|(_, pairs)| *pairs)).as_str()) {
            ("Any", _) => Some(CharacterClass::range(0, CODE_MAX)),
            ("Latin", _) => CharacterClass::posix("alpha"),
            ("Common", _) => Some(CharacterClass::of_pairs("\0@[`{\x7f")),
            (_, "") => BEYOND_ASCII.split(' ').any(|known| known == name).then(CharacterClass::default),
            (_, pairs) => Some(CharacterClass::of_pairs(pairs)),
        }
    }

    fn of_pairs(pairs: &str) -> CharacterClass {
        CharacterClass { ranges: pairs.as_bytes().chunks(2).map(|pair| (pair[0].into(), pair[1].into())).collect() }
    }

    /// Adds the members of another class.
    pub(super) fn add(&mut self, other: CharacterClass) {
        self.ranges.extend(other.ranges);
    }

    /// Returns the class with all cases of its letters.
    pub(super) fn folded(mut self) -> CharacterClass {
        for letter in 'a'..='z' {
            let further = FOLDED_TO_ASCII.iter().filter(|(ascii, _)| *ascii == letter).map(|(_, other)| *other);
            let cases = [letter, letter.to_ascii_uppercase()].into_iter().chain(further).map(u32::from);
            if cases.clone().any(|code| self.ranges.iter().any(|(first, last)| (first..=last).contains(&&code))) {
                self.ranges.extend(cases.map(|code| (code, code)));
            }
        }
        self.negated().negated()
    }

    /// Returns all other code points, as sorted ranges that do not touch each other.
    pub(super) fn negated(mut self) -> CharacterClass {
        self.ranges.sort_unstable();
        let (mut ranges, mut next) = (Vec::new(), 0);
        for (first, last) in self.ranges.into_iter().chain([(CODE_MAX + 1, CODE_MAX + 1)]) {
            if next < first {
                ranges.push((next, first - 1));
            }
            next = next.max(last + 1);
        }
        CharacterClass { ranges }
    }
}

impl fmt::Display for CharacterClass {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut others = self.clone().negated();
        others.ranges.push(SURROGATES);
        match others.negated().ranges[..] {
            [] => f.write_str(r"[^\x{0}-\x{10ffff}]"),
            [(first, last)] if first == last => write_code(f, first),
            ref ranges => {
                f.write_char('[')?;
                for &(first, last) in ranges {
                    write_code(f, first)?;
                    if first < last {
                        f.write_char('-')?;
                        write_code(f, last)?;
                    }
                }
                f.write_char(']')
            }
        }
    }
}

fn write_code(f: &mut fmt::Formatter<'_>, code: u32) -> fmt::Result {
    match char::from_u32(code).filter(char::is_ascii_alphanumeric) {
        Some(plain) => f.write_char(plain),
        None => write!(f, r"\x{{{code:x}}}"),
    }
}
