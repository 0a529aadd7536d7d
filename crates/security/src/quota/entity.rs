//! Entities: the clients that a quota names, and the clients that share one.

use std::fmt;
use std::net::IpAddr;

use serde::{Deserialize, Serialize};

use crate::capacity::NameLimit;
use crate::refusal::SecurityRefusal;

/// The entity type of users.
pub const USER: &str = "user";
/// The entity type of client ids.
pub const CLIENT_ID: &str = "client-id";
/// The entity type of client addresses.
pub const IP: &str = "ip";

/// The length that a name in a quota may always have. It suffices for the subject of a certificate.
pub(super) const NAME_BYTES: usize = 512;

/// One component of an entity.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Name {
    /// All users, client ids or addresses that have no quota of their own.
    Default,
    /// One user, client id or address.
    Exact(String),
}

/// A user, a client id, both of them, or an address.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct Entity {
    pub(super) user: Option<Name>,
    pub(super) client_id: Option<Name>,
    /// In the form of [`address_name`].
    pub(super) ip: Option<Name>,
}

impl Entity {
    /// Returns the entity with these pairs of a type and a name. A missing name means the default.
    ///
    /// # Errors
    /// A type is unknown or repeated, a name is invalid, or the types cannot be combined.
    pub fn parse<'a>(
        components: impl IntoIterator<Item = (&'a str, Option<&'a str>)>,
        names: NameLimit,
    ) -> Result<Entity, SecurityRefusal> {
        let invalid = |text: &str| Err(SecurityRefusal::Invalid(text.to_owned()));
        let mut entity = Entity::default();
        for (entity_type, name) in components {
            let component = match entity_type {
                USER => &mut entity.user,
                CLIENT_ID => &mut entity.client_id,
                IP => &mut entity.ip,
                _ => return invalid("the type of an entity must be user, client-id or ip"),
            };
            if component.replace(parse_name(entity_type, name, names.at_least(NAME_BYTES))?).is_some() {
                return invalid(&format!("the entity type {entity_type} is named more than once"));
            }
        }
        match entity.components().count() {
            0 => invalid("the entity is empty"),
            2.. if entity.ip.is_some() => invalid("the entity type ip cannot be combined with others"),
            _ => Ok(entity),
        }
    }

    /// Returns the pairs of a type and a name. A missing name means the default.
    pub fn components(&self) -> impl Iterator<Item = (&'static str, Option<&str>)> {
        let all = [(USER, &self.user), (CLIENT_ID, &self.client_id), (IP, &self.ip)];
        all.into_iter().filter_map(|(entity_type, name)| match name.as_ref()? {
            Name::Default => Some((entity_type, None)),
            Name::Exact(name) => Some((entity_type, Some(name.as_str()))),
        })
    }
}

fn parse_name(entity_type: &str, name: Option<&str>, bytes_max: usize) -> Result<Name, SecurityRefusal> {
    let Some(name) = name else { return Ok(Name::Default) };
    if !(1..=bytes_max).contains(&name.len()) {
        let why = format!("the name of the {entity_type} must have 1 to {bytes_max} bytes (max.name.bytes)");
        if !name.is_empty() {
            ailurus_rt::Limit::NameBytes.reached(&why);
        }
        return Err(SecurityRefusal::Invalid(why));
    }
    if entity_type != IP {
        return Ok(Name::Exact(name.to_owned()));
    }
    let invalid =
        |_| SecurityRefusal::Invalid(format!("{name} is not a valid IP address; host names are not resolved"));
    name.parse().map(|address| Name::Exact(address_name(address))).map_err(invalid)
}

/// Returns the one spelling under which quotas know an address.
pub(super) fn address_name(address: IpAddr) -> String {
    address.to_canonical().to_string()
}

impl fmt::Display for Entity {
    /// Writes for example `user=alice,client-id=<default>`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        for (place, (entity_type, name)) in self.components().enumerate() {
            let separator = if place == 0 { "" } else { "," };
            write!(f, "{separator}{entity_type}={}", name.unwrap_or("<default>"))?;
        }
        Ok(())
    }
}
