//! The supplies of tokens and tickets on one shard, and the sources that the operator allows.
//!
//! The right to create a mirror is not the right to use a broker's files, network or identity. So
//! each broker checks its own settings, which no request can change, before it uses a source.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::{Rc, Weak};

use ailurus_base::text::matches_pattern;
use ailurus_client::{AllowedHosts, BearerEffects, BearerSupply, KerberosEnvironment, TicketSupply};
use ailurus_security::kerberos::client::{KerberosFile, KerberosIdentity, without_file_type};
use ailurus_security::login::{BearerSource, file_of_url};
use ailurus_settings::BrokerConfig;

/// The supplies that are in use, so that all clients of a source share their tokens or tickets.
pub(crate) struct SourceSupplies {
    effects: BearerEffects,
    tokens: SuppliesInUse<BearerSupply>,
    tickets: SuppliesInUse<TicketSupply>,
}

/// Supplies by their sealed credentials.
type SuppliesInUse<T> = RefCell<BTreeMap<Vec<u8>, Weak<T>>>;

impl SourceSupplies {
    pub(crate) fn new(effects: BearerEffects) -> Rc<SourceSupplies> {
        Rc::new(SourceSupplies { effects, tokens: RefCell::default(), tickets: RefCell::default() })
    }

    /// Returns the supply for the credentials `sealed`, which name `source`.
    pub(super) fn get(
        &self,
        sealed: &[u8],
        source: BearerSource,
        settings: &BrokerConfig,
    ) -> Result<Rc<BearerSupply>, String> {
        let hosts = admit(&source, settings)?;
        Ok(shared(&self.tokens, sealed, || BearerSupply::new(source, hosts, self.effects)))
    }

    /// Returns the supply for the credentials `sealed`, which name `identity`.
    pub(super) fn tickets(
        &self,
        sealed: &[u8],
        identity: KerberosIdentity,
        settings: &BrokerConfig,
    ) -> Result<Rc<TicketSupply>, String> {
        let identity = admit_files(identity, &settings.mirror_kerberos_allowed_files)?;
        let patterns = settings.mirror_kerberos_allowed_hosts.clone();
        let hosts = AllowedHosts { setting: "mirror.kerberos.allowed.hosts", patterns };
        let environment = KerberosEnvironment {
            config: settings.sasl_kerberos_config.clone(),
            variable: self.effects.variable,
            warn: |error| tracing::warn!(error, "cannot renew the Kerberos ticket of a mirror; trying again"),
        };
        Ok(shared(&self.tickets, sealed, || TicketSupply::new(identity, Some(hosts), environment)))
    }
}

fn shared<T>(in_use: &SuppliesInUse<T>, sealed: &[u8], create: impl FnOnce() -> Rc<T>) -> Rc<T> {
    let mut in_use = in_use.borrow_mut();
    in_use.retain(|_, supply| supply.strong_count() > 0);
    let supply = in_use.get(sealed).and_then(Weak::upgrade).unwrap_or_else(create);
    in_use.insert(sealed.to_vec(), Rc::downgrade(&supply));
    supply
}

/// Checks that the named files are allowed, and returns `identity` without the default files.
fn admit_files(identity: KerberosIdentity, allowed: &[String]) -> Result<KerberosIdentity, String> {
    const SETTING: &str = "the broker's mirror.kerberos.allowed.files";
    let admit = |file, kind| {
        let Some(KerberosFile::Named(name)) = file else { return Ok(None) };
        let listed = allowed.iter().find(|it| without_file_type(it) == without_file_type(&name));
        listed.map(|it| Some(KerberosFile::Named(it.clone()))).ok_or_else(|| format!("the {kind} is not in {SETTING}"))
    };
    match (admit(identity.cache, "credential cache")?, admit(identity.keytab, "keytab")?) {
        (None, None) => Err(format!("a mirror with Kerberos must name a keyTab or a ticketCache in {SETTING}")),
        (cache, keytab) => Ok(KerberosIdentity { cache, keytab, ..identity }),
    }
}

/// Checks that the settings allow `source`. If its tokens belong to the broker, and not to the
/// creator of the mirror, returns the hosts that may get them.
pub(super) fn admit(source: &BearerSource, settings: &BrokerConfig) -> Result<Option<AllowedHosts>, String> {
    let urls = &settings.mirror_token_allowed_urls;
    let hosts = |setting, patterns: &[String]| Some(AllowedHosts { setting, patterns: patterns.to_vec() });
    match source {
        BearerSource::Issuer(client) if urls.contains(&client.url) => Ok(None),
        BearerSource::File(path) if urls.iter().any(|url| file_of_url(url) == Some(path.as_str())) => {
            Ok(hosts("mirror.token.file.allowed.hosts", &settings.mirror_token_file_allowed_hosts))
        }
        BearerSource::Issuer(_) | BearerSource::File(_) => {
            Err("sasl.oauthbearer.token.endpoint.url is not in the broker's mirror.token.allowed.urls".to_owned())
        }
        BearerSource::Aws(identity) => {
            let allowed = &settings.mirror_aws_allowed_identities;
            let role = identity.role.as_ref().map(|role| &role.arn);
            for (option, name) in [("awsProfileName", identity.profile.as_ref()), ("awsRoleArn", role)] {
                if name.is_some_and(|name| !allowed.iter().any(|pattern| matches_pattern(pattern, name))) {
                    return Err(format!("{option} is not in the broker's mirror.aws.allowed.identities"));
                }
            }
            Ok(hosts("mirror.aws.allowed.hosts", &settings.mirror_aws_allowed_hosts))
        }
    }
}
