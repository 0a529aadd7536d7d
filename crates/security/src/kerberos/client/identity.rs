//! The principal and the files with which a client logs in.

/// A login with Kerberos, as a client's properties describe it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct KerberosIdentity {
    /// The first component of the brokers' principals.
    pub service: String,
    /// The client, with or without a realm. `None` is the owner of the cache, or else the first
    /// principal of the keytab.
    pub principal: Option<String>,
    /// The credential cache, if the login uses one. As in Java, it comes before the keytab.
    pub cache: Option<KerberosFile>,
    /// The keytab, if the login uses one.
    pub keytab: Option<KerberosFile>,
}

/// The choice of a credential cache or a keytab.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum KerberosFile {
    /// The file that the environment or `krb5.conf` names.
    Default,
    /// The file with this name.
    Named(String),
}

/// Returns the path in a name such as `FILE:/etc/app.keytab`. Other names stay as they are.
pub fn without_file_type(name: &str) -> &str {
    ["FILE:", "WRFILE:", "file://", "file:"].iter().find_map(|prefix| name.strip_prefix(prefix)).unwrap_or(name)
}
