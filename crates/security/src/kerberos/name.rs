//! The names of Kerberos principals, such as `kafka/broker.example.com@EXAMPLE.COM`.

use std::fmt::{self, Write};

use super::asn1::{self, DerValue};
use super::error::KerberosError;

/// The most components of a name in a message. Real names have one to three.
const COMPONENTS_MAX: usize = 16;

/// The name type `NT-PRINCIPAL`. Types are only hints, and take no part in comparisons.
pub(super) const ORDINARY_NAME: i32 = 1;

/// The name of a principal.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KerberosName {
    /// The parts before the realm, for example a service and a host.
    pub components: Vec<String>,
    /// The realm.
    pub realm: String,
}

impl KerberosName {
    /// Parses `COMPONENT[/COMPONENT...][@REALM]`. A backslash makes the next character ordinary.
    ///
    /// # Errors
    /// The text has another form, or neither it nor `default_realm` has a realm.
    pub fn parse(text: &str, default_realm: Option<&str>) -> Result<Self, KerberosError> {
        const SYNTAX: KerberosError = KerberosError::Refused("a principal has the form NAME[/HOST][@REALM]");
        const NO_REALM: KerberosError =
            KerberosError::Refused("the principal has no @REALM, and no default realm is set");
        let (mut components, mut part, mut is_realm) = (Vec::new(), String::new(), false);
        let mut characters = text.chars();
        while let Some(character) = characters.next() {
            match character {
                '\\' => part.push(characters.next().ok_or(SYNTAX)?),
                '@' if is_realm => return Err(SYNTAX),
                '@' | '/' if !is_realm => {
                    components.push(std::mem::take(&mut part));
                    is_realm = character == '@';
                }
                _ => part.push(character),
            }
        }
        if part.is_empty() || components.iter().any(String::is_empty) {
            return Err(SYNTAX);
        }
        if is_realm {
            return Ok(KerberosName { components, realm: part });
        }
        components.push(part);
        Ok(KerberosName { components, realm: default_realm.ok_or(NO_REALM)?.to_owned() })
    }

    /// Reads a `PrincipalName` and its `Realm`.
    pub(super) fn decode(name: DerValue<'_>, realm: DerValue<'_>) -> Result<Self, KerberosError> {
        let items = name.fields()?.required(1)?.items()?.take(COMPONENTS_MAX + 1);
        let components = items.map(|item| item?.text().map(str::to_owned)).collect::<Result<Vec<_>, _>>()?;
        if !(1..=COMPONENTS_MAX).contains(&components.len()) {
            return Err(KerberosError::Malformed);
        }
        Ok(KerberosName { components, realm: realm.text()?.to_owned() })
    }

    /// Returns the `PrincipalName`, which lacks the realm.
    pub(super) fn encode(&self, name_type: i32) -> Vec<u8> {
        let components = asn1::list(self.components.iter().map(|component| asn1::text(component)));
        asn1::fields([(0, asn1::integer(name_type.into())), (1, components)])
    }

    /// Compares two names without regard to the case of ASCII letters, like Active Directory.
    pub fn eq_ignore_case(&self, other: &KerberosName) -> bool {
        self.realm.eq_ignore_ascii_case(&other.realm)
            && self.components.len() == other.components.len()
            && self.components.iter().zip(&other.components).all(|(own, other)| own.eq_ignore_ascii_case(other))
    }
}

/// Separators within a component and control characters are escaped.
impl fmt::Display for KerberosName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (number, component) in (1..).zip(&self.components) {
            write_escaped(component, f)?;
            f.write_char(if number == self.components.len() { '@' } else { '/' })?;
        }
        write_escaped(&self.realm, f)
    }
}

fn write_escaped(text: &str, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    text.chars().try_for_each(|character| match character {
        '/' | '@' | '\\' => write!(f, "\\{character}"),
        _ if character.is_control() => write!(f, "{}", character.escape_default()),
        _ => f.write_char(character),
    })
}
