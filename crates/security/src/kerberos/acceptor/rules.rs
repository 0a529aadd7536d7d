//! The rules of an acceptor, with their defaults.

use super::mapping::LocalNameRules;
use crate::kerberos::name::KerberosName;

/// The rules by which a listener accepts tickets.
#[derive(Clone, Debug)]
pub struct AcceptorRules {
    /// The broker's principal. Without it, each principal of `service` in the keytab is accepted.
    pub principal: Option<KerberosName>,
    /// The first component of the broker's principals.
    pub service: String,
    /// The realm whose principals the rule `DEFAULT` admits. Without it, this is the broker's own.
    pub default_realm: Option<String>,
    /// The seconds by which the clocks of a client and of the KDC may differ from the broker's.
    pub clock_skew: u32,
    /// The rules that give a principal its user name.
    pub local_names: LocalNameRules,
}

impl Default for AcceptorRules {
    fn default() -> Self {
        AcceptorRules {
            principal: None,
            service: "kafka".to_owned(),
            default_realm: None,
            clock_skew: 300,
            local_names: LocalNameRules::default(),
        }
    }
}

impl AcceptorRules {
    /// Returns whether `name` is a principal of the broker. A keytab may have other services too.
    pub(super) fn is_own(&self, name: &KerberosName) -> bool {
        match &self.principal {
            Some(principal) => principal.eq_ignore_case(name),
            None => name.components.first().is_some_and(|service| service.eq_ignore_ascii_case(&self.service)),
        }
    }
}
