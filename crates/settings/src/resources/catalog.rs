//! Checks that the settings of the Iceberg catalog fit together.

use crate::{BrokerConfig, Invalid};

/// Maximum length of the namespace in bytes. With `_rejected`, it fits the limits of catalogs.
const NAMESPACE_BYTES_MAX: usize = 200;

pub(crate) fn check(config: &BrokerConfig) -> Result<(), Invalid> {
    let refuse = |name: &str, reason: &str| Err(Invalid { name: format!("iceberg.{name}"), reason: reason.to_owned() });
    let (namespace, is_external) = (&config.iceberg_catalog_namespace, config.iceberg_catalog_url.is_some());
    let is_word =
        |text: &str| !text.is_empty() && text.bytes().all(|it| it.is_ascii_alphanumeric() || b"_-".contains(&it));
    let is_plain = if is_external { namespace.split('.').all(is_word) } else { is_word(namespace) };
    if !is_plain || namespace.len() > NAMESPACE_BYTES_MAX || namespace.ends_with("_rejected") {
        let rule = format!("must have 1 to {NAMESPACE_BYTES_MAX} letters, digits, _ and -, and not end with _rejected");
        return refuse("catalog.namespace", &rule);
    }
    if is_external && config.iceberg_listener.is_some() {
        return refuse("listener", "serves only the built-in catalog, but iceberg.catalog.url is set");
    }
    let has_client = config.iceberg_catalog_oauth_client_id.is_some();
    if has_client != config.iceberg_catalog_oauth_client_secret.is_some() {
        return refuse("catalog.oauth.client.id", "and iceberg.catalog.oauth.client.secret must be set together");
    }
    let logins = [
        ("catalog.token", config.iceberg_catalog_token.is_some()),
        ("catalog.oauth.client.id", has_client),
        ("catalog.sigv4.region", config.iceberg_catalog_sigv4_region.is_some()),
    ];
    let mut chosen = logins.into_iter().filter_map(|(name, is_set)| is_set.then_some(name));
    match (chosen.next(), chosen.next()) {
        (Some(first), Some(second)) => refuse(first, &format!("cannot be combined with iceberg.{second}")),
        (Some(login), None) if !is_external => refuse(login, "needs iceberg.catalog.url"),
        _ => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use crate::BrokerSettings;

    #[test]
    fn contradicting_settings_of_the_catalog_are_refused() {
        let cases = [
            ("url=http://h namespace=a.b oauth.client.id=a oauth.client.secret=b", None),
            ("namespace=a.b", Some("letters")),
            ("namespace=a_rejected", Some("letters")),
            ("url=http://h oauth.client.id=a", Some("together")),
            ("url=http://h token=a sigv4.region=b", Some("combined")),
            ("token=a", Some("needs iceberg.catalog.url")),
        ];
        for (pairs, expected) in cases {
            let mut settings = BrokerSettings::default();
            for pair in pairs.split(' ') {
                settings.set_pair(&format!("iceberg.catalog.{pair}")).unwrap();
            }
            let error = settings.check().err().map(|error| error.to_string());
            assert_eq!(error.is_some(), expected.is_some(), "{pairs}");
            assert!(error.unwrap_or_default().contains(expected.unwrap_or_default()), "{pairs}");
        }
    }
}
