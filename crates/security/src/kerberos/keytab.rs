//! Keytabs: files with the long-term keys of principals. All numbers are big-endian.
//!
//! ```text
//! file   = 5 | 2 | (length i32 | entry)...      a negative length marks a deleted entry
//! entry  = count u16 | realm | component... | name type u32 | time u32 | version u8 |
//!          encryption type i16 | key | [version u32 | ...]
//! ```
//! The realm, each component and the key begin with their length as a `u16`.

use super::crypto::{EncryptionKey, EncryptionType};
use super::error::KerberosError;
use super::name::{KerberosName, ORDINARY_NAME};

const MAGIC: [u8; 2] = [5, 2];
const DAMAGED: KerberosError = KerberosError::Refused("the keytab is damaged or incomplete");

/// The content of a keytab.
#[derive(Clone, Debug, Default)]
pub struct Keytab {
    /// The keys with a supported type, in the order of the file.
    pub entries: Vec<KeytabEntry>,
    /// The principal of each other key, and the reason why its type is refused.
    pub unusable: Vec<(KerberosName, KerberosError)>,
}

/// One key of a principal.
#[derive(Clone, Debug)]
pub struct KeytabEntry {
    /// The principal.
    pub name: KerberosName,
    /// The key version, which the KDC raises with each rotation.
    pub version: u32,
    /// The key.
    pub key: EncryptionKey,
}

impl Keytab {
    /// Parses a file.
    ///
    /// # Errors
    /// The file is no keytab, or is damaged.
    pub fn parse(bytes: &[u8]) -> Result<Keytab, KerberosError> {
        let mut rest = bytes.strip_prefix(&MAGIC).ok_or(KerberosError::Refused("the file is not a keytab"))?;
        let mut keytab = Keytab::default();
        while !rest.is_empty() {
            let length = i32::from_be_bytes(take(&mut rest)?);
            let entry = rest.split_off(..length.unsigned_abs() as usize).ok_or(DAMAGED)?;
            match length {
                ..0 => {}
                // MIT's tools write the length of a new entry last.
                0 => break,
                1.. => keytab.add(entry)?,
            }
        }
        Ok(keytab)
    }

    /// Returns a file with the usable keys. The result contains secrets.
    pub fn encode(&self) -> Vec<u8> {
        let mut file = MAGIC.to_vec();
        for entry in self.entries.iter().map(KeytabEntry::encode) {
            file.extend((entry.len() as u32).to_be_bytes());
            file.extend(entry);
        }
        file
    }

    fn add(&mut self, mut entry: &[u8]) -> Result<(), KerberosError> {
        let rest = &mut entry;
        let (count, realm) = (u16::from_be_bytes(take(rest)?), take_text(rest)?);
        let name = KerberosName { components: (0..count).map(|_| take_text(rest)).collect::<Result<_, _>>()?, realm };
        let (_name_type_and_time, [short_version]) = (take::<8>(rest)?, take(rest)?);
        let (etype, key) = (i16::from_be_bytes(take(rest)?), take_counted(rest)?);
        let long_version = take(rest).ok().map(u32::from_be_bytes).filter(|version| *version != 0);
        let version = long_version.unwrap_or(short_version.into());
        match EncryptionType::from_number(etype.into()).map(|etype| EncryptionKey::new(etype, key)) {
            Ok(key) => self.entries.push(KeytabEntry { name, version, key: key.map_err(|_| DAMAGED)? }),
            Err(reason) => self.unusable.push((name, reason)),
        }
        Ok(())
    }
}

impl KeytabEntry {
    fn encode(&self) -> Vec<u8> {
        let counted = |bytes: &[u8]| [&(bytes.len() as u16).to_be_bytes(), bytes].concat();
        let KerberosName { components, realm } = &self.name;
        let mut entry = (components.len() as u16).to_be_bytes().to_vec();
        entry.extend([realm].into_iter().chain(components).flat_map(|text| counted(text.as_bytes())));
        entry.extend([ORDINARY_NAME, 0].map(i32::to_be_bytes).as_flattened());
        entry.push(self.version as u8);
        entry.extend((self.key.etype().number() as i16).to_be_bytes());
        entry.extend(counted(self.key.bytes()));
        entry.extend(self.version.to_be_bytes());
        entry
    }
}

fn take<const N: usize>(rest: &mut &[u8]) -> Result<[u8; N], KerberosError> {
    rest.split_off(..N).and_then(|bytes| bytes.try_into().ok()).ok_or(DAMAGED)
}

fn take_counted<'a>(rest: &mut &'a [u8]) -> Result<&'a [u8], KerberosError> {
    let length = u16::from_be_bytes(take(rest)?);
    rest.split_off(..usize::from(length)).ok_or(DAMAGED)
}

/// A name in another encoding must not make the keys of other principals unreadable.
fn take_text(rest: &mut &[u8]) -> Result<String, KerberosError> {
    Ok(String::from_utf8_lossy(take_counted(rest)?).into_owned())
}
