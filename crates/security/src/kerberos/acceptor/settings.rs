//! The settings of a listener for Kerberos, and their defaults from `krb5.conf`.

use std::time::Duration;

use super::mapping::LocalNameRules;
use super::rules::AcceptorRules;
use crate::kerberos::client::{Krb5Config, without_file_type};
use crate::kerberos::name::KerberosName;

const DEFAULT_KEYTAB: &str = "/etc/krb5.keytab";

/// The settings as the operator has written them.
#[derive(Clone, Debug, Default)]
pub struct AcceptorSettings {
    /// The name of the keytab.
    pub keytab: Option<String>,
    /// The broker's principal, or `*`.
    pub principal: Option<String>,
    /// See [`AcceptorRules::service`].
    pub service: Option<String>,
    /// See [`AcceptorRules::default_realm`].
    pub default_realm: Option<String>,
    /// See [`AcceptorRules::local_names`].
    pub local_names: LocalNameRules,
}

impl AcceptorSettings {
    /// Fills the gaps from `krb5.conf`. Returns the path of the keytab, and the rules.
    ///
    /// # Errors
    /// A message for the operator.
    pub fn complete(&self, config: &Krb5Config) -> Result<(String, AcceptorRules), String> {
        let defaults = AcceptorRules::default();
        let keytab = self.keytab.as_deref().or(config.libdefault("default_keytab_name")).unwrap_or(DEFAULT_KEYTAB);
        let realm = self.default_realm.as_deref().or(config.libdefault("default_realm"));
        let principal = self.principal.as_deref().filter(|text| *text != "*").map(|it| KerberosName::parse(it, realm));
        let clock_skew = config.libdefault("clockskew").map_or(Some(defaults.clock_skew), seconds);
        let rules = AcceptorRules {
            principal: principal.transpose().map_err(|reason| format!("sasl.jaas.config of GSSAPI: {reason}"))?,
            service: self.service.clone().unwrap_or(defaults.service),
            default_realm: realm.map(str::to_owned),
            clock_skew: clock_skew.ok_or("clockskew in krb5.conf must be a time such as 300 or 5m")?,
            local_names: self.local_names.clone(),
        };
        Ok((without_file_type(keytab).to_owned(), rules))
    }
}

fn seconds(text: &str) -> Option<u32> {
    let with_units = || Duration::try_from(text.parse::<jiff::SignedDuration>().ok()?).ok()?.as_secs().try_into().ok();
    text.parse().ok().or_else(with_units)
}
