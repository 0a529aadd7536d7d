//! Reads `sasl.jaas.config`, in which Kafka lists the users of PLAIN:
//!
//! ```text
//! org.apache.kafka.common.security.plain.PlainLoginModule required user_alice="secret";
//! ```
//!
//! The value contains passwords, so errors never quote it.

use std::collections::BTreeMap;
use std::iter::Peekable;
use std::str::Chars;

use subtle::ConstantTimeEq;

use super::failure::Failure;
use crate::capacity::NameLimit;
use crate::users::{ScramHash, check_name};

/// The login modules that the broker implements. Others are refused, because the broker would skip
/// their checks.
const LOGIN_MODULES: [&str; 3] = [
    "org.apache.kafka.common.security.plain.PlainLoginModule",
    "org.apache.kafka.common.security.scram.ScramLoginModule",
    "org.apache.kafka.common.security.oauthbearer.OAuthBearerLoginModule",
];

const SYNTAX: &str = r#"must have the form MODULE required NAME="VALUE" ...;"#;

/// The value of `sasl.jaas.config`, of a broker or of a client.
pub struct JaasEntry {
    /// The name of the Java class.
    pub module: String,
    /// The options by name. They may contain passwords.
    pub options: BTreeMap<String, String>,
}

impl JaasEntry {
    /// Parses one entry.
    ///
    /// # Errors
    /// The end of a sentence that begins with the name of the setting.
    pub fn parse(text: &str) -> Result<JaasEntry, &'static str> {
        let tokens = tokens(text).ok_or(SYNTAX)?;
        let [Token::Word(module), Token::Word(flag), options @ .., Token::End] = &tokens[..] else {
            return Err(SYNTAX);
        };
        if !["required", "requisite", "sufficient", "optional"].contains(&&*flag.to_ascii_lowercase()) {
            return Err(SYNTAX);
        }
        let option = |tokens: &[Token]| match tokens {
            [Token::Word(name), Token::Equals, Token::Word(value)] => Ok((name.clone(), value.clone())),
            _ => Err(SYNTAX),
        };
        Ok(JaasEntry { module: module.clone(), options: options.chunks(3).map(option).collect::<Result<_, _>>()? })
    }
}

/// The users whose passwords are in the settings of a listener.
#[derive(Default)]
pub struct ListedUsers {
    /// The SHA-256 digest of each password, so that comparisons do not depend on its length.
    digests: BTreeMap<String, Vec<u8>>,
}

impl ListedUsers {
    /// Reads the options `user_NAME` of `sasl.jaas.config`. Other options are those with which
    /// Kafka's brokers log in to each other, and are ignored.
    ///
    /// # Errors
    /// The end of a sentence that begins with the name of the setting.
    pub fn parse(text: &str, names: NameLimit) -> Result<ListedUsers, &'static str> {
        let JaasEntry { module, options } = JaasEntry::parse(text)?;
        if !LOGIN_MODULES.contains(&&*module) {
            return Err("must name one of Kafka's own login modules; Ailurus cannot load Java classes");
        }
        let mut digests = BTreeMap::new();
        for (name, value) in &options {
            if let Some(user) = name.strip_prefix("user_") {
                check_name(user, names).map_err(|_| "has a user whose name is empty, too long, or not printable")?;
                digests.insert(user.to_owned(), digest(value));
            }
        }
        Ok(ListedUsers { digests })
    }

    /// Returns whether no user is listed.
    pub fn is_empty(&self) -> bool {
        self.digests.is_empty()
    }

    /// Checks a password.
    ///
    /// # Errors
    /// The user is not listed, or has another password.
    pub fn check(&self, user: &str, password: &str) -> Result<(), Failure> {
        let given = digest(password);
        let listed = self.digests.get(user).ok_or(Failure::UnknownUser)?;
        if listed.ct_eq(&given).into() { Ok(()) } else { Err(Failure::WrongPassword) }
    }

    /// Returns whether the list has this user.
    pub fn contains(&self, user: &str) -> bool {
        self.digests.contains_key(user)
    }
}

fn digest(password: &str) -> Vec<u8> {
    ScramHash::Sha256.digest(password.as_bytes()).as_ref().to_vec()
}

enum Token {
    /// A word or a quoted text.
    Word(String),
    Equals,
    End,
}

/// Returns `None` if a quotation does not end.
fn tokens(text: &str) -> Option<Vec<Token>> {
    let (mut chars, mut tokens) = (text.chars().peekable(), Vec::new());
    while let Some(first) = chars.next() {
        tokens.push(match first {
            '=' => Token::Equals,
            ';' => Token::End,
            '"' | '\'' => Token::Word(quoted(&mut chars, first)?),
            _ if first.is_whitespace() => continue,
            _ => {
                let rest = std::iter::from_fn(|| chars.next_if(|c| !c.is_whitespace() && !"=;\"'".contains(*c)));
                Token::Word([first].into_iter().chain(rest).collect())
            }
        });
    }
    Some(tokens)
}

/// Reads up to and including the closing `quote`.
fn quoted(chars: &mut Peekable<Chars<'_>>, quote: char) -> Option<String> {
    let mut text = String::new();
    loop {
        text.push(match chars.next()? {
            end if end == quote => return Some(text),
            '\\' => match chars.next()? {
                'n' => '\n',
                'r' => '\r',
                't' => '\t',
                other => other,
            },
            other => other,
        });
    }
}
