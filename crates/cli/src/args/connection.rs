//! Decides where a command connects and with which options: those of its flags, its environment
//! and its `--command-config`, and below them those of a profile.
//!
//! Invariant: the credentials of a profile are used only for addresses that the profile names.

use ailurus_client::address;

use crate::args::client_options::{ClientProperties, SecurityFlags};
use crate::args::flags::{Global, split_addresses};
use crate::args::profiles::{NO_PROFILE, PROFILE_VARIABLE, ProfileOptions, SECRETS, store};
use crate::output::error::CommandError;
use crate::output::report::tell;

/// The options of a profile that say who the client is.
const CREDENTIALS: [&str; 6] =
    ["tls-cert", "sasl-user", "sasl-password", "sasl-password-file", "sasl-token", "sasl-token-file"];

/// Everything that has a say in the connections of a command.
pub(crate) struct ConnectionSources {
    /// The options from the flags, the environment and their file.
    given: ClientProperties,
    /// The brokers that these name.
    brokers: Option<Vec<String>>,
    profile: Option<SelectedProfile>,
}

struct SelectedProfile {
    name: String,
    options: ProfileOptions,
    /// Whether `--profile` or the environment has selected it, and not `ailurus profile use`.
    is_explicit: bool,
}

/// The brokers of a command, with the options for them.
pub(crate) struct BrokerAccess {
    pub(crate) bootstrap: Vec<String>,
    pub(crate) options: ClientProperties,
    /// The name of the profile, if these are its brokers.
    pub(crate) profile: Option<String>,
}

/// Returns the value of an environment variable.
pub(crate) fn variable(name: &str) -> Option<String> {
    std::env::var_os(name).map(|value| value.to_string_lossy().into_owned())
}

/// Returns the profile that `--profile` or the environment names.
pub(crate) fn explicit_profile(global: &Global) -> Option<String> {
    global.profile.clone().or_else(|| variable(PROFILE_VARIABLE).filter(|name| !name.is_empty()))
}

/// Returns the options of a profile as properties. Reads the files with its secrets.
pub(crate) fn profile_properties(options: &ProfileOptions) -> Result<ClientProperties, CommandError> {
    let secret = |variable: &str| match variable {
        "AILURUS_SASL_PASSWORD" => options.get("sasl-password").cloned(),
        "AILURUS_SASL_TOKEN" => options.get("sasl-token").cloned(),
        _ => None,
    };
    SecurityFlags::from_named(options).options(secret)
}

impl ConnectionSources {
    /// Reads the flags, the environment and the profiles.
    pub(crate) fn read(global: &Global) -> Result<ConnectionSources, CommandError> {
        let given = global.security.options(variable)?;
        let named = variable("AILURUS_BOOTSTRAP").filter(|addresses| !addresses.is_empty());
        let named = named.or(given.get("bootstrap.servers").map(str::to_owned));
        let brokers = (named.is_some() || !global.flagged_brokers().is_empty()).then(|| global.bootstrap(named));
        Ok(ConnectionSources { given, brokers, profile: SelectedProfile::find(explicit_profile(global))? })
    }

    /// Returns the sources of a command that names its brokers with a flag of its own.
    pub(crate) fn with_brokers(self, brokers: Vec<String>) -> ConnectionSources {
        ConnectionSources { brokers: Some(brokers), ..self }
    }

    /// Returns the brokers to connect to, with the options for them.
    pub(crate) fn for_brokers(&self) -> Result<BrokerAccess, CommandError> {
        let Some(profile) = &self.profile else {
            let bootstrap = self.brokers.clone().unwrap_or_else(|| split_addresses(None));
            return Ok(BrokerAccess { bootstrap, options: self.given.clone(), profile: None });
        };
        let own = profile.brokers()?;
        let bootstrap = self.brokers.clone().unwrap_or_else(|| own.clone());
        let is_own = bootstrap.iter().all(|address| own.iter().any(|own| is_same_address(own, address)));
        let options = self.options(is_own, &bootstrap.join(", "))?;
        Ok(BrokerAccess { bootstrap, options, profile: is_own.then(|| profile.name.clone()) })
    }

    /// Returns the admin ports that the profile names.
    pub(crate) fn admin_addresses(&self) -> Vec<String> {
        let named = self.profile.as_ref().and_then(|profile| profile.options.get("admin-addr"));
        named.map(|addresses| split_addresses(Some(addresses))).unwrap_or_default()
    }

    /// Returns the options for an admin port. Without its `https://`, an address is another one.
    pub(crate) fn for_admin(&self, address: &str) -> Result<ClientProperties, CommandError> {
        self.options(self.admin_addresses().iter().any(|own| own.eq_ignore_ascii_case(address)), address)
    }

    /// Returns the secrets that the profile stores.
    pub(crate) fn stored_secrets(&self) -> impl Iterator<Item = &String> {
        self.profile.iter().flat_map(|profile| SECRETS.iter().filter_map(|name| profile.options.get(*name)))
    }

    /// For an address that is not its own, the current profile does not apply at all, so that
    /// scripts with `--bootstrap` are independent of it. An explicit one still provides its TLS.
    fn options(&self, is_own: bool, address: &str) -> Result<ClientProperties, CommandError> {
        let Some(profile) = &self.profile else { return Ok(self.given.clone()) };
        if is_own {
            let is_replaced = |name: &str| match name {
                "sasl-password-file" => self.given.get("sasl.password").is_some(),
                "sasl-token-file" => self.given.get("sasl.token").is_some(),
                _ => false,
            };
            return Ok(self.given.clone().over(profile.properties_without(is_replaced)?));
        }
        if profile.options.keys().any(|name| CREDENTIALS.contains(&&name[..]) || name == "command-config") {
            let name = &profile.name;
            tell(&format!("note: profile `{name}` does not name {address}, so its credentials are not used there"));
        }
        match profile.is_explicit {
            true => Ok(self.given.clone().over(profile.public_properties()?.without_credentials())),
            false => Ok(self.given.clone()),
        }
    }
}

impl SelectedProfile {
    fn find(explicit: Option<String>) -> Result<Option<SelectedProfile>, CommandError> {
        if explicit.as_deref() == Some(NO_PROFILE) {
            return Ok(None);
        }
        let (set, is_explicit) = (store::load()?, explicit.is_some());
        let Some(name) = explicit.or(set.current.clone()) else { return Ok(None) };
        Ok(Some(SelectedProfile { options: set.named(&name)?.clone(), name, is_explicit }))
    }

    fn brokers(&self) -> Result<Vec<String>, CommandError> {
        match self.options.get("bootstrap") {
            Some(addresses) => Ok(split_addresses(Some(addresses))),
            None => Ok(split_addresses(self.public_properties()?.get("bootstrap.servers"))),
        }
    }

    /// Returns the properties without reading a password or a token.
    fn public_properties(&self) -> Result<ClientProperties, CommandError> {
        self.properties_without(|name| name.starts_with("sasl-"))
    }

    fn properties_without(&self, is_left_out: impl Fn(&str) -> bool) -> Result<ClientProperties, CommandError> {
        let mut options = self.options.clone();
        options.retain(|name, _| !is_left_out(name));
        let hint = format!("profile `{0}` names this file; see `ailurus profile show {0}`", self.name);
        profile_properties(&options).map_err(|error| error.hint(hint))
    }
}

fn is_same_address(one: &str, other: &str) -> bool {
    match (address::parse(one), address::parse(other)) {
        (Ok(one), Ok(other)) => one.0.eq_ignore_ascii_case(&other.0) && one.1 == other.1,
        _ => one == other,
    }
}
