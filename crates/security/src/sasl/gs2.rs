//! The header with which SCRAM and OAUTHBEARER begin (RFC 5801), and the encoding of names in it.

use super::failure::Failure;

const MALFORMED: Failure = Failure::Protocol("the header of the first SASL message is malformed");

/// A client must not ask to act as another user. Kafka does not allow that either.
pub(super) const OTHER_IDENTITY: Failure = Failure::Protocol("the authorization identity differs from the user");

/// A first message, divided at the end of its header.
pub(super) struct FirstMessage<'a> {
    /// The header, including its last comma.
    pub(super) header: &'a str,
    /// The authorization identity: the user as whom the client wants to act.
    pub(super) acts_as: Option<String>,
    pub(super) body: &'a str,
}

impl FirstMessage<'_> {
    pub(super) fn parse(message: &[u8]) -> Result<FirstMessage<'_>, Failure> {
        let text = str::from_utf8(message).map_err(|_| MALFORMED)?;
        let (binding, rest) = text.split_once(',').ok_or(MALFORMED)?;
        let (identity, body) = rest.split_once(',').ok_or(MALFORMED)?;
        match binding {
            // With `y`, the client could bind to the channel, and has seen that the broker cannot.
            "n" | "y" => {}
            _ if binding.starts_with("p=") => return Err(Failure::Protocol("channel binding is not supported")),
            _ => return Err(MALFORMED),
        }
        let acts_as = match identity {
            "" | "a=" => None,
            _ => Some(identity.strip_prefix("a=").and_then(unescape).ok_or(MALFORMED)?),
        };
        Ok(FirstMessage { header: &text[..text.len() - body.len()], acts_as, body })
    }
}

pub(super) fn escape(name: &str) -> String {
    name.replace('=', "=3D").replace(',', "=2C")
}

/// Reverses [`escape`]. Returns `None` if an equals sign begins no escape sequence.
pub(super) fn unescape(text: &str) -> Option<String> {
    let mut parts = text.split('=');
    let mut name = parts.next()?.to_owned();
    for part in parts {
        match part.split_at_checked(2)? {
            ("2C", rest) => name.extend([",", rest]),
            ("3D", rest) => name.extend(["=", rest]),
            _ => return None,
        }
    }
    Some(name)
}
