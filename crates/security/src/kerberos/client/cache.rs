//! The credential cache that `kinit` writes, in versions 3 and 4 of MIT's format.

use super::credential::{KerberosCredential, granting_service};
use super::identity::without_file_type;
use crate::kerberos::crypto::{EncryptionKey, EncryptionType};
use crate::kerberos::error::KerberosError;
use crate::kerberos::name::KerberosName;

/// The place of a credential cache.
#[derive(Debug, PartialEq, Eq)]
pub enum CacheLocation<'a> {
    /// The path of one cache.
    File(&'a str),
    /// A folder with a cache for each principal. The file `primary` names the current one.
    Collection(&'a str),
}

impl CacheLocation<'_> {
    /// Parses a name like that in `KRB5CCNAME`.
    ///
    /// # Errors
    /// A sentence for users, if the cache is not a file.
    pub fn parse(name: &str) -> Result<CacheLocation<'_>, String> {
        match name.split_once(':') {
            Some(("DIR", path)) => {
                Ok(path.strip_prefix(':').map_or(CacheLocation::Collection(path), CacheLocation::File))
            }
            Some((kind @ ("KEYRING" | "KCM" | "MEMORY" | "API" | "MSLSA"), _)) => Err(format!(
                "a credential cache of the type {kind} cannot be read; set KRB5CCNAME=FILE:PATH and run kinit again"
            )),
            _ => Ok(CacheLocation::File(without_file_type(name))),
        }
    }
}

/// The tickets of one principal.
pub struct CredentialCache {
    owner: KerberosName,
    credentials: Vec<KerberosCredential>,
    /// The reason why the session key of a ticket-granting ticket cannot be used.
    unusable: Option<KerberosError>,
}

impl CredentialCache {
    /// Parses a file. Returns `None` if it is not a credential cache.
    pub fn parse(bytes: &[u8]) -> Option<CredentialCache> {
        let [5, version @ (3 | 4), rest @ ..] = bytes else { return None };
        let mut fields = CacheFields(rest);
        if *version == 4 {
            let header_len = fields.short()?;
            fields.take(header_len.into())?;
        }
        let mut cache = CredentialCache { owner: fields.name()?, credentials: Vec::new(), unusable: None };
        // Other programs append tickets at any time, so the last entry may be incomplete.
        while cache.add_entry(&mut fields, *version).is_some() {}
        Some(cache)
    }

    /// Returns the principal that has logged in.
    pub fn owner(&self) -> &KerberosName {
        &self.owner
    }

    /// Returns the ticket-granting ticket of the owner's realm.
    ///
    /// # Errors
    /// The end of a sentence that begins with the name of the cache.
    pub fn granting_ticket(&self, now: i64) -> Result<&KerberosCredential, String> {
        match (self.latest(|service| self.is_granting(service)), self.unusable) {
            (Some(found), _) if found.end > now => Ok(found),
            (Some(_), _) => Err("has an expired ticket; run kinit".to_owned()),
            (None, Some(why)) => Err(format!("has an unusable session key: {why}")),
            (None, None) => Err("has no ticket-granting ticket; run kinit".to_owned()),
        }
    }

    /// Returns a valid ticket that another program has obtained for a service.
    pub fn service_ticket(&self, service: &str, host: &str, now: i64) -> Option<&KerberosCredential> {
        self.latest(|name| name.components == [service, host]).filter(|found| found.end > now)
    }

    fn is_granting(&self, service: &KerberosName) -> bool {
        *service == granting_service(&self.owner.realm, &self.owner.realm)
    }

    fn latest(&self, is_wanted: impl Fn(&KerberosName) -> bool) -> Option<&KerberosCredential> {
        self.credentials.iter().filter(|it| it.client == self.owner && is_wanted(&it.service)).max_by_key(|it| it.end)
    }

    fn add_entry(&mut self, fields: &mut CacheFields<'_>, version: u8) -> Option<()> {
        let (client, service) = (fields.name()?, fields.name()?);
        // Version 3 has the type of the key twice.
        fields.take(if version == 3 { 2 } else { 0 })?;
        let (etype, key) = (fields.short()?, fields.counted()?);
        let [login, start, end, renewable_until] =
            [fields.long()?, fields.long()?, fields.long()?, fields.long()?].map(i64::from);
        let (_is_user_to_user, _flags) = (fields.take(1)?, fields.long()?);
        let (_addresses, _authorization) = (fields.skip_list()?, fields.skip_list()?);
        let (ticket, _second_ticket) = (fields.counted()?.to_vec(), fields.counted()?);
        match EncryptionType::from_number(etype.into()).and_then(|etype| EncryptionKey::new(etype, key)) {
            Ok(key) => {
                let start = start.max(login);
                self.credentials.push(KerberosCredential { client, service, key, ticket, start, end, renewable_until });
            }
            Err(why) if self.is_granting(&service) => self.unusable = Some(why),
            // `kinit` stores its own notes as entries without a key.
            Err(_) => {}
        }
        Some(())
    }
}

/// The unread bytes of a cache.
struct CacheFields<'a>(&'a [u8]);

impl<'a> CacheFields<'a> {
    fn take(&mut self, len: usize) -> Option<&'a [u8]> {
        self.0.split_off(..len)
    }

    fn short(&mut self) -> Option<u16> {
        self.take(2)?.try_into().ok().map(u16::from_be_bytes)
    }

    fn long(&mut self) -> Option<u32> {
        self.take(4)?.try_into().ok().map(u32::from_be_bytes)
    }

    fn counted(&mut self) -> Option<&'a [u8]> {
        let len = self.long()?;
        self.take(len as usize)
    }

    fn text(&mut self) -> Option<String> {
        Some(String::from_utf8_lossy(self.counted()?).into_owned())
    }

    fn name(&mut self) -> Option<KerberosName> {
        let (_name_type, count, realm) = (self.long()?, self.long()?, self.text()?);
        Some(KerberosName { components: (0..count).map(|_| self.text()).collect::<Option<_>>()?, realm })
    }

    /// Skips a list whose items have a type and a value.
    fn skip_list(&mut self) -> Option<()> {
        (0..self.long()?).try_for_each(|_| self.short().and_then(|_| self.counted()).map(drop))
    }
}
