//! The meaning of `krb5.conf`: the realms of hosts, their KDCs, and trust paths.

/// The port of a KDC whose address has none.
const KDC_PORT: u16 = 88;

/// The relations of `krb5.conf`. Where one value is needed, the first one counts.
#[derive(Debug, Default)]
pub struct Krb5Config {
    /// Each value with its path, which consists of the section, the subsections and the name.
    pub(super) relations: Vec<(Vec<String>, String)>,
}

impl Krb5Config {
    /// Returns a value of the section `libdefaults`.
    pub fn libdefault(&self, name: &str) -> Option<&str> {
        self.values(["libdefaults", name]).first().copied()
    }

    /// Returns the hosts and ports of a realm's KDCs, in the order in which they are tried.
    ///
    /// # Errors
    /// A sentence for users, if there is no usable address.
    pub fn kdcs(&self, realm: &str) -> Result<Vec<(String, u16)>, String> {
        let (listed, realm) = (self.words(["realms", realm, "kdc"]), realm.escape_debug());
        let usable = Vec::from_iter(listed.iter().copied().filter_map(kdc_address));
        match listed.first() {
            None => Err(format!("krb5.conf has no `kdc` for the realm {realm}, and KDCs are not looked up in DNS")),
            Some(first) if usable.is_empty() => {
                Err(format!("the `kdc` of {realm} in krb5.conf must be HOST or HOST:PORT, not {first:?}"))
            }
            Some(_) => Ok(usable),
        }
    }

    /// Returns the realms that may have a service on `host`, the most likely one first.
    pub(super) fn realms_of_host(&self, host: &str, client_realm: &str) -> Vec<String> {
        let domains = host.match_indices('.').flat_map(|(dot, _)| [&host[dot..], &host[dot + 1..]]);
        let mut names = [host].into_iter().chain(domains);
        if let Some(mapped) = names.find_map(|name| self.values(["domain_realm", name]).first().copied()) {
            return vec![mapped.to_owned()];
        }
        // The client's KDC may know a referral. Then Java assumes the default realm, and MIT the
        // host's domain.
        let domain = host.split_once('.').map(|(_, domain)| domain.to_ascii_uppercase());
        let mut realms = vec![client_realm.to_owned()];
        for realm in self.libdefault("default_realm").map(str::to_owned).into_iter().chain(domain) {
            if !realms.contains(&realm) && self.kdcs(&realm).is_ok() {
                realms.push(realm);
            }
        }
        realms
    }

    /// Returns the realm after `current` on the trust path from `client` to `target`.
    pub(super) fn next_realm(&self, client: &str, current: &str, target: &str) -> String {
        let between = self.words(["capaths", client, target]).into_iter().filter(|realm| *realm != ".");
        let mut rest = [client].into_iter().chain(between).skip_while(|realm| *realm != current);
        rest.nth(1).unwrap_or(target).to_owned()
    }

    /// Returns the values that are not empty. As in Java, the case of names does not matter.
    fn values<const N: usize>(&self, path: [&str; N]) -> Vec<&str> {
        let matches = |own: &[String]| own.len() == N && own.iter().zip(path).all(|(a, b)| a.eq_ignore_ascii_case(b));
        let found = self.relations.iter().filter(|(own, value)| matches(own) && !value.is_empty());
        found.map(|(_, value)| value.as_str()).collect()
    }

    fn words(&self, path: [&str; 3]) -> Vec<&str> {
        let words = self.values(path).into_iter().flat_map(|value| value.split([' ', '\t', ',']));
        words.filter(|word| !word.is_empty()).collect()
    }
}

/// Parses an address, which may have Heimdal's prefix for TCP. The URL of a proxy gives `None`.
fn kdc_address(text: &str) -> Option<(String, u16)> {
    let text = text.strip_prefix("tcp/").unwrap_or(text);
    let (host, port) = match text.rsplit_once(':') {
        Some((host, port)) if host.ends_with(']') || !host.contains(':') => (host, port.parse().ok()?),
        _ => (text, KDC_PORT),
    };
    let host = host.trim_matches(['[', ']']);
    let is_plain = host.bytes().all(|byte| byte.is_ascii_alphanumeric() || b".-_:".contains(&byte));
    (is_plain && !host.is_empty()).then(|| (host.to_owned(), port))
}
