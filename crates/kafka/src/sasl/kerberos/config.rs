//! The settings of a listener with GSSAPI.

use ailurus_security::kerberos::acceptor::{AcceptorSettings, LocalNameRules};
use ailurus_security::sasl::JaasEntry;
use ailurus_settings::BrokerConfig;

const LOGIN_MODULE: &str = "com.sun.security.auth.module.Krb5LoginModule";

/// The settings, checked as far as that is possible without their files.
#[derive(Clone)]
pub(crate) struct KerberosListenerConfig {
    /// The paths of `krb5.conf`, separated by colons, if the operator has named any.
    pub(super) krb5_paths: Option<String>,
    pub(super) acceptor: AcceptorSettings,
}

impl KerberosListenerConfig {
    /// Reads the settings of the mechanism. The options of the login module that are not read say
    /// how Kafka's brokers get tickets of their own.
    ///
    /// # Errors
    /// A message for the operator.
    pub(crate) fn of(settings: &BrokerConfig) -> Result<Self, String> {
        let mut options = login_entry(settings)?.options;
        let services = [options.remove("serviceName"), settings.sasl_kerberos_service_name.clone()];
        if matches!(&services, [Some(one), Some(other)] if one != other) {
            return Err("serviceName in sasl.jaas.config differs from sasl.kerberos.service.name".to_owned());
        }
        let acceptor = AcceptorSettings {
            keytab: options.remove("keyTab"),
            principal: options.remove("principal"),
            service: services.into_iter().flatten().next(),
            default_realm: settings.sasl_kerberos_default_realm.clone(),
            local_names: LocalNameRules::parse(&settings.sasl_kerberos_principal_to_local_rules)
                .map_err(|reason| format!("sasl.kerberos.principal.to.local.rules: {reason}"))?,
        };
        Ok(KerberosListenerConfig { krb5_paths: settings.sasl_kerberos_config.clone(), acceptor })
    }
}

fn login_entry(settings: &BrokerConfig) -> Result<JaasEntry, String> {
    let entry = settings.sasl_jaas_config.as_ref().map(|jaas| JaasEntry::parse(jaas.expose())).transpose();
    let entry = entry.map_err(|reason| format!("sasl.jaas.config of GSSAPI {reason}"))?;
    entry.filter(|entry| entry.module == LOGIN_MODULE).ok_or_else(|| {
        format!(
            "GSSAPI needs a keytab; set listener.name.NAME.gssapi.sasl.jaas.config={LOGIN_MODULE} required \
             keyTab=\"FILE\" principal=\"kafka/HOST@REALM\";"
        )
    })
}
