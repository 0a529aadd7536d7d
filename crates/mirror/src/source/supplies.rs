//! The supplies of tokens on one shard, and the sources that the operator allows for them.
//!
//! The right to create a mirror is not the right to use a broker's files, network or identity. So
//! each broker checks its own settings, which no request can change, before it uses a source.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::{Rc, Weak};

use ailurus_base::text::matches_pattern;
use ailurus_client::{AllowedHosts, BearerEffects, BearerSupply};
use ailurus_security::login::{BearerSource, file_of_url};
use ailurus_settings::BrokerConfig;

/// The supplies that are in use, so that all clients of a source share one token.
pub(crate) struct SourceSupplies {
    effects: BearerEffects,
    /// By the sealed credentials.
    in_use: RefCell<BTreeMap<Vec<u8>, Weak<BearerSupply>>>,
}

impl SourceSupplies {
    pub(crate) fn new(effects: BearerEffects) -> Rc<SourceSupplies> {
        Rc::new(SourceSupplies { effects, in_use: RefCell::default() })
    }

    /// Returns the supply for the credentials `sealed`, which name `source`.
    pub(super) fn get(
        &self,
        sealed: &[u8],
        source: BearerSource,
        settings: &BrokerConfig,
    ) -> Result<Rc<BearerSupply>, String> {
        let hosts = admit(&source, settings)?;
        let mut in_use = self.in_use.borrow_mut();
        in_use.retain(|_, supply| supply.strong_count() > 0);
        let known = in_use.get(sealed).and_then(Weak::upgrade);
        let supply = known.unwrap_or_else(|| BearerSupply::new(source, hosts, self.effects));
        in_use.insert(sealed.to_vec(), Rc::downgrade(&supply));
        Ok(supply)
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
