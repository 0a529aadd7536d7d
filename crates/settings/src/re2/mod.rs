//! Translates regular expressions from the syntax of RE2/J, which Kafka uses, to that of
//! `regex_lite`.
//!
//! The two look alike, but each accepts text that the other refuses or reads differently. So the
//! whole expression is parsed here. The translation has only groups, alternatives, repetitions,
//! assertions and explicit classes, and matches the same whole texts. It captures nothing.

mod class;

use std::collections::BTreeSet;

use regex_lite::{Regex, RegexBuilder};
use thiserror::Error;

use self::class::{CODE_MAX, CharacterClass};

/// The greatest compiled size that a setting can allow. Stored expressions are compiled with it.
pub const COMPILED_BYTES_MAX: usize = 1 << 20;

/// The length that a translation may always have. A class of three bytes can take a hundred in it.
const TRANSLATION_BYTES_MIN: usize = 256 << 10;

/// RE2's highest count in `{n,m}`.
const REPEAT_MAX: u32 = 1000;

/// Maximum number of repetitions that are applied to a repetition, as in `a*(?i)+`. Each of them
/// moves the text of its operand.
const STACKED_MAX: u32 = 50;

/// An expression in the syntax of `regex_lite`.
#[derive(Debug)]
pub struct Translation {
    /// The expression. It is not anchored.
    pub text: String,
    /// Whether `java.util.regex` gives another meaning to a part of the original: to `[` or `&&` in
    /// a class, to a digit after `\`, or to `\v`.
    pub differs_in_java: bool,
}

/// The reason why an expression is refused.
#[derive(Clone, PartialEq, Eq, Debug, Error)]
pub enum RegexError {
    /// The compiled expression would be larger than its limit.
    #[error("it is too large")]
    TooLarge,
    /// The syntax is wrong.
    #[error("{0}")]
    Malformed(String),
}

/// Compiles an expression in the syntax of `regex_lite` into at most `bytes_max`.
///
/// # Errors
/// [`RegexError`].
pub fn build(text: &str, bytes_max: usize) -> Result<Regex, RegexError> {
    // The errors of `regex_lite` have no kind.
    RegexBuilder::new(text).size_limit(bytes_max).build().map_err(|error| match error.to_string() {
        text if text.contains("size limit") => RegexError::TooLarge,
        text => RegexError::Malformed(text),
    })
}

/// Compiles an expression in the syntax of RE2/J, so that it matches only a whole text.
pub(crate) fn build_whole(expression: &str, bytes_max: usize) -> Result<Regex, RegexError> {
    let translation = translate(expression, bytes_max)?;
    if translation.differs_in_java {
        let reason = r"Java reads it differently: it has `[` or `&&` in a class, a digit after `\`, or `\v`";
        return Err(RegexError::Malformed(reason.to_owned()));
    }
    build(&format!("^(?:{})$", translation.text), bytes_max)
}

/// Translates an expression that is to be compiled into at most `bytes_max`.
///
/// # Errors
/// RE2/J refuses the expression, or it is so long that no useful one of its length would fit.
pub fn translate(expression: &str, bytes_max: usize) -> Result<Translation, RegexError> {
    let (translation_bytes_max, malformed) =
        (bytes_max.max(TRANSLATION_BYTES_MIN), |reason: &str| RegexError::Malformed(reason.to_owned()));
    if expression.len() > translation_bytes_max / 4 {
        return Err(RegexError::TooLarge);
    }
    let last_posix_end = expression.rfind(":]").map(|at| expression.len() - at);
    let mut parser = Parser { rest: expression, last_posix_end, ..Parser::default() };
    while let Some(next) = parser.rest.chars().next() {
        parser.item(next).map_err(malformed)?;
        if parser.out.len() > translation_bytes_max {
            return Err(RegexError::TooLarge);
        }
    }
    match parser.groups.is_empty() {
        true => Ok(Translation { text: parser.out, differs_in_java: parser.differs_in_java }),
        false => Err(malformed("a `(` is not closed")),
    }
}

/// The flags that change what matches.
#[derive(Clone, Copy, Default)]
struct Flags {
    ignores_case: bool,
    is_multiline: bool,
    dot_is_any: bool,
}

/// The item to which a repetition would apply.
#[derive(Clone, Copy)]
struct Operand {
    /// The position at which the operand begins. The operand reaches to the end of the translation.
    start: usize,
    is_repetition: bool,
}

#[derive(Default)]
struct Parser<'a> {
    rest: &'a str,
    out: String,
    flags: Flags,
    /// The open groups: their positions in `out`, and the flags that apply after them.
    groups: Vec<(usize, Flags)>,
    names: BTreeSet<&'a str>,
    operand: Option<Operand>,
    /// Whether the previous item began with `*`, `+`, `?` or `{`. RE2/J lets no repetition follow,
    /// even if the brace was a literal.
    follows_operator: bool,
    stacked: u32,
    /// Length of the expression from its last `:]` on. Spares a search to the end at each `[:`.
    last_posix_end: Option<usize>,
    differs_in_java: bool,
}

impl<'a> Parser<'a> {
    /// Translates the item that begins with `next`.
    fn item(&mut self, next: char) -> Result<(), &'static str> {
        self.rest = &self.rest[next.len_utf8()..];
        match next {
            '(' => self.open_group()?,
            ')' => {
                let (start, flags) = self.groups.pop().ok_or("a `)` has no `(`")?;
                self.out.push(')');
                (self.operand, self.flags) = (Some(Operand { start, is_repetition: false }), flags);
            }
            '|' => {
                self.out.push('|');
                self.operand = None;
            }
            '^' => self.atom(if self.flags.is_multiline { "(?m:^)" } else { r"(?:\A)" }),
            '$' => self.atom(if self.flags.is_multiline { "(?m:$)" } else { r"(?:\z)" }),
            '.' => self.atom(if self.flags.dot_is_any { "(?s:.)" } else { "." }),
            '[' => self.bracketed().map(|class| self.atom(&class.to_string()))?,
            '*' | '+' | '?' => self.repeat(next.encode_utf8(&mut [0; 4]))?,
            '{' => match self.counts()? {
                Some(counts) => self.repeat(&format!("{{{counts}}}"))?,
                None => self.literal('{'.into()),
            },
            '\\' => self.escaped()?,
            plain => self.literal(plain.into()),
        }
        self.follows_operator = matches!(next, '*' | '+' | '?' | '{');
        Ok(())
    }

    fn atom(&mut self, text: &str) {
        self.operand = Some(Operand { start: self.out.len(), is_repetition: false });
        self.out.push_str(text);
    }

    fn literal(&mut self, code: u32) {
        self.atom(&self.in_case(CharacterClass::range(code, code)).to_string());
    }

    fn in_case(&self, class: CharacterClass) -> CharacterClass {
        if self.flags.ignores_case { class.folded() } else { class }
    }

    fn repeat(&mut self, operator: &str) -> Result<(), &'static str> {
        // Whether a repetition is lazy does not change which whole texts match.
        self.eat("?");
        if self.follows_operator {
            return Err("a repetition follows another one or a `{`");
        }
        let operand = self.operand.ok_or("a repetition has nothing to repeat")?;
        if operand.is_repetition {
            self.stacked += 1;
            if self.stacked > STACKED_MAX {
                return Err("it is nested too deeply");
            }
            self.out.insert_str(operand.start, "(?:");
            self.out.push(')');
        }
        self.out.push_str(operator);
        self.operand = Some(Operand { is_repetition: true, ..operand });
        Ok(())
    }

    /// Reads `n}`, `n,}` or `n,m}`, and returns it without the brace. Returns `None` and reads
    /// nothing if another text follows.
    fn counts(&mut self) -> Result<Option<&'a str>, &'static str> {
        let after = self.rest.trim_start_matches(|c: char| c.is_ascii_digit() || c == ',');
        let counts = &self.rest[..self.rest.len() - after.len()];
        let (min, max) = counts.split_once(',').filter(|(_, max)| !max.is_empty()).unwrap_or_else(|| {
            let only = counts.strip_suffix(',').unwrap_or(counts);
            (only, only)
        });
        let is_number = |text: &str| text == "0" || !(text.is_empty() || text.starts_with('0') || text.contains(','));
        let Some(after) = after.strip_prefix('}').filter(|_| is_number(min) && is_number(max)) else { return Ok(None) };
        self.rest = after;
        match (min.parse::<u32>(), max.parse::<u32>()) {
            (Ok(min), Ok(max)) if min <= max && max <= REPEAT_MAX => Ok(Some(counts)),
            _ => Err("the counts of a repetition must be ascending, and at most 1000"),
        }
    }

    /// Reads what may follow a `(`: a name, or flags.
    fn open_group(&mut self) -> Result<(), &'static str> {
        let outer = self.flags;
        if self.eat("?P<") || self.eat("?<") {
            let is_valid =
                |name: &&str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || c == '_');
            let name = self.until(">").filter(is_valid);
            if !self.names.insert(name.ok_or("a group has an invalid name; lookbehind is not supported")?) {
                return Err("two groups have the same name");
            }
        } else if self.eat("?") && self.set_flags()? == ')' {
            return Ok(());
        }
        self.groups.push((self.out.len(), outer));
        self.out.push_str("(?:");
        self.operand = None;
        Ok(())
    }

    /// Reads flags and their end, which it returns: `:` or `)`.
    fn set_flags(&mut self) -> Result<char, &'static str> {
        let (mut value, mut previous) = (true, '?');
        loop {
            let next = self.take().ok_or("a `(` is not closed")?;
            match next {
                'i' => self.flags.ignores_case = value,
                'm' => self.flags.is_multiline = value,
                's' => self.flags.dot_is_any = value,
                'U' => {}
                '-' if value => value = false,
                ':' | ')' if previous != '-' => return Ok(next),
                _ => return Err("only the flags i, m, s and U can follow `(?`; lookahead is not supported"),
            }
            previous = next;
        }
    }

    /// Translates what follows a `\` outside a class.
    fn escaped(&mut self) -> Result<(), &'static str> {
        if let Some(assertion) = ["A", "z", "b", "B"].into_iter().find(|letter| self.eat(letter)) {
            self.atom(&format!(r"(?:\{assertion})"));
        } else if self.eat("Q") {
            let quoted = self.until(r"\E").unwrap_or_else(|| std::mem::take(&mut self.rest));
            quoted.chars().for_each(|plain| self.literal(plain.into()));
        } else if let Some(class) = self.escaped_class()? {
            self.atom(&class.to_string());
        } else {
            self.escaped_code().map(|code| self.literal(code))?;
        }
        Ok(())
    }

    /// Reads the rest of a class such as `\d` or `\p{Lu}`, if one follows.
    fn escaped_class(&mut self) -> Result<Option<CharacterClass>, &'static str> {
        let Some(letter) = self.rest.chars().next().filter(|letter| "dDsSwWpP".contains(*letter)) else {
            return Ok(None);
        };
        self.take();
        if let Some(class) = CharacterClass::perl(letter.to_ascii_lowercase()) {
            return Ok(Some(self.signed(class, letter.is_ascii_uppercase())));
        }
        let name = if self.eat("{") { self.until("}") } else { self.take_bytes(1) };
        let (is_negated, name) = without_caret(name.unwrap_or_default());
        let class = CharacterClass::unicode(name).ok_or(r"`\p` is not followed by a category or script of Unicode")?;
        Ok(Some(self.signed(class, is_negated != (letter == 'P'))))
    }

    fn signed(&self, class: CharacterClass, is_negated: bool) -> CharacterClass {
        if is_negated { self.in_case(class).negated() } else { self.in_case(class) }
    }

    /// Reads the rest of an escape that stands for one character.
    fn escaped_code(&mut self) -> Result<u32, &'static str> {
        let digits = self.rest.bytes().take(3).take_while(|digit| (b'0'..=b'7').contains(digit)).count();
        self.differs_in_java |= digits > 0 || self.rest.starts_with('v');
        // A single digit other than 0 would be a backreference.
        let code = if digits > 1 || self.rest.starts_with('0') {
            self.take_bytes(digits).and_then(|digits| u32::from_str_radix(digits, 8).ok())
        } else if self.eat("x") {
            let digits = if self.eat("{") { self.until("}") } else { self.take_bytes(2) };
            let digits = digits.filter(|digits| digits.bytes().all(|digit| digit.is_ascii_hexdigit()));
            digits.and_then(|digits| u32::from_str_radix(digits, 16).ok()).filter(|code| *code <= CODE_MAX)
        } else {
            self.take().and_then(|next| match "atnvfr".find(next) {
                Some(place) => Some([7, 9, 10, 11, 12, 13][place]),
                None => (!next.is_ascii_alphanumeric()).then_some(next.into()),
            })
        };
        code.ok_or("an escape is unknown or incomplete; backreferences are not supported")
    }

    /// Reads what follows a `[`.
    fn bracketed(&mut self) -> Result<CharacterClass, &'static str> {
        let is_negated = self.eat("^");
        // The first member may be a `]`.
        let mut class = self.member()?;
        while !self.eat("]") {
            class.add(self.member()?);
        }
        Ok(if is_negated { class.negated() } else { class })
    }

    /// Reads a character, a range or a named class within brackets.
    fn member(&mut self) -> Result<CharacterClass, &'static str> {
        self.differs_in_java |= self.rest.starts_with('[') || self.rest.starts_with("&&");
        if self.rest.starts_with("[:") && self.last_posix_end.is_some_and(|length| length <= self.rest.len()) {
            let (is_negated, name) = without_caret(self.until(":]").and_then(|text| text.get(2..)).unwrap_or_default());
            return Ok(
                self.signed(CharacterClass::posix(name).ok_or("a class like `[:alpha:]` is unknown")?, is_negated)
            );
        }
        let before = self.rest;
        if self.eat(r"\") {
            if let Some(class) = self.escaped_class()? {
                return Ok(class);
            }
            self.rest = before;
        }
        let first = self.member_code()?;
        let last = if !self.rest.starts_with("-]") && self.eat("-") { self.member_code()? } else { first };
        if first <= last {
            Ok(self.in_case(CharacterClass::range(first, last)))
        } else {
            Err("a range of a class is descending")
        }
    }

    fn member_code(&mut self) -> Result<u32, &'static str> {
        if self.eat(r"\") { self.escaped_code() } else { self.take().map(u32::from).ok_or("a `[` is not closed") }
    }

    fn eat(&mut self, text: &str) -> bool {
        self.rest.strip_prefix(text).map(|rest| self.rest = rest).is_some()
    }

    fn take(&mut self) -> Option<char> {
        self.rest.chars().next().inspect(|next| self.rest = &self.rest[next.len_utf8()..])
    }

    fn take_bytes(&mut self, count: usize) -> Option<&'a str> {
        let taken;
        (taken, self.rest) = self.rest.split_at_checked(count)?;
        Some(taken)
    }

    /// Reads up to and including the next `end`, and returns the text before it.
    fn until(&mut self, end: &str) -> Option<&'a str> {
        let taken;
        (taken, self.rest) = self.rest.split_once(end)?;
        Some(taken)
    }
}

fn without_caret(name: &str) -> (bool, &str) {
    name.strip_prefix('^').map_or((false, name), |name| (true, name))
}
