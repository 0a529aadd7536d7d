//! Decides from a client's properties how it logs in.

use std::collections::BTreeMap;

use super::aws::{AwsIdentity, AwsRole, check_region};
use super::issuer::IssuerClient;
use super::names;
use super::signature::AwsKeys;
use crate::kerberos::client::{KerberosFile, KerberosIdentity};
use crate::sasl::{Login, Mechanism};
use crate::tls::{self, Pem};

/// The Java package of Amazon's callback handlers. A shaded copy has a prefix before it.
const MSK_PACKAGE: &str = "software.amazon.msk.auth.iam.";

/// The service of brokers with Kerberos, as in librdkafka.
const DEFAULT_SERVICE: &str = "kafka";

/// The properties that select a way to obtain tokens, with the supported values.
const CHOICES: [(&str, &[&str]); 3] = [
    (names::METHOD, &["oidc", "default"]),
    (names::GRANT_TYPE, &["client_credentials"]),
    (
        names::RETRIEVER,
        &[
            "org.apache.kafka.common.security.oauthbearer.ClientCredentialsJwtRetriever",
            "org.apache.kafka.common.security.oauthbearer.DefaultJwtRetriever",
            "org.apache.kafka.common.security.oauthbearer.FileJwtRetriever",
        ],
    ),
];

/// A login, and the source of its tokens or tickets.
pub struct LoginPlan {
    /// The login. With a source, its token is empty.
    pub login: Login,
    /// `None` unless the login has tokens that are renewed.
    pub source: Option<BearerSource>,
    /// The source of tickets for GSSAPI, whose login has neither a user nor a secret.
    pub kerberos: Option<KerberosIdentity>,
}

/// A source of bearer tokens.
pub enum BearerSource {
    /// The path of a file that another program keeps up to date.
    File(String),
    /// An issuer that accepts client credentials.
    Issuer(IssuerClient),
    /// Signatures for Amazon MSK.
    Aws(Box<AwsIdentity>),
}

/// The reason why properties describe no login.
#[derive(Debug, thiserror::Error)]
pub enum LoginError {
    /// The mechanism has this unknown name.
    #[error("the SASL mechanism {} is not supported", .0.escape_debug())]
    Mechanism(String),
    /// The user is missing.
    #[error("{} needs a user", .0.name())]
    NoUser(Mechanism),
    /// The password is missing.
    #[error("{} needs a password", .0.name())]
    NoPassword(Mechanism),
    /// There is neither a token nor a source.
    #[error("OAUTHBEARER needs a token, or sasl.oauthbearer.token.endpoint.url")]
    NoToken,
    /// Any other mistake, as a sentence.
    #[error("{0}")]
    Invalid(String),
}

impl LoginPlan {
    /// Reads properties with the [`names`]. Others are ignored.
    ///
    /// # Errors
    /// [`LoginError`].
    pub fn parse(properties: &BTreeMap<String, String>) -> Result<LoginPlan, LoginError> {
        let given = LoginProperties(properties);
        if given.get(names::CLIENT_HANDLER).is_some_and(|class| !class.contains(MSK_PACKAGE)) {
            return Err(LoginError::Invalid(format!("{}: Ailurus cannot load Java classes", names::CLIENT_HANDLER)));
        }
        match given.mechanism()? {
            Mechanism::OAuthBearer => given.with_token(),
            Mechanism::Gssapi => given.with_kerberos().map_err(LoginError::Invalid),
            mechanism => given.with_password(mechanism).map(LoginPlan::fixed),
        }
    }

    /// Returns the plan of a login whose secret never changes.
    pub fn fixed(login: Login) -> LoginPlan {
        LoginPlan { login, source: None, kerberos: None }
    }

    /// Returns whether a mechanism, a user and a secret describe the whole login.
    pub fn is_simple(&self) -> bool {
        let (user, secret) = self.login.expose();
        self.source.is_none()
            && self.kerberos.is_none()
            && self.login == Login::password(self.login.mechanism(), user, secret)
    }
}

/// Returns whether the properties ask for IAM of Amazon MSK.
pub fn uses_iam(properties: &BTreeMap<String, String>) -> bool {
    let given = LoginProperties(properties);
    let is_amazons = |name| given.get(name).is_some_and(|class| class.contains(MSK_PACKAGE));
    given.get(names::MECHANISM).is_some_and(|name| name.eq_ignore_ascii_case(names::MSK_MECHANISM))
        || is_amazons(names::LOGIN_HANDLER)
        || is_amazons(names::CLIENT_HANDLER)
}

/// Returns whether the properties ask for Kerberos.
pub fn uses_kerberos(properties: &BTreeMap<String, String>) -> bool {
    matches!(LoginProperties(properties).mechanism(), Ok(Mechanism::Gssapi))
}

/// Returns the path in a `file:` URL. As in Java's client, it has no escapes.
pub fn file_of_url(url: &str) -> Option<&str> {
    url.strip_prefix("file://").or_else(|| url.strip_prefix("file:"))
}

struct LoginProperties<'a>(&'a BTreeMap<String, String>);

impl LoginProperties<'_> {
    /// Returns a value in which spaces count, unless it is empty.
    fn exact(&self, name: &str) -> Option<&str> {
        self.0.get(name).map(String::as_str).filter(|value| !value.is_empty())
    }

    fn get(&self, name: &str) -> Option<&str> {
        self.exact(name).map(str::trim).filter(|value| !value.is_empty())
    }

    fn owned(&self, name: &str) -> Option<String> {
        self.get(name).map(str::to_owned)
    }

    /// Returns a switch, which users know by the name `shown`.
    fn is_on(&self, name: &str, shown: &str) -> Result<bool, String> {
        let value = self.get(name).unwrap_or("false").to_ascii_lowercase();
        value.parse().map_err(|_| format!("{shown} must be true or false"))
    }

    fn mechanism(&self) -> Result<Mechanism, LoginError> {
        let has_token = self.get(names::TOKEN).or(self.get(names::TOKEN_URL)).is_some() || uses_iam(self.0);
        let has_kerberos = self.0.keys().any(|name| name.starts_with(names::KERBEROS_PREFIX));
        let has_account = self.exact(names::USER).and(self.exact(names::PASSWORD)).is_some();
        match self.get(names::MECHANISM) {
            Some(name) if name.eq_ignore_ascii_case(names::MSK_MECHANISM) => Ok(Mechanism::OAuthBearer),
            Some(name) => Mechanism::from_name(name).ok_or_else(|| LoginError::Mechanism(name.to_owned())),
            None if has_token && self.exact(names::USER).is_none() => Ok(Mechanism::OAuthBearer),
            None if has_kerberos && !has_account => Ok(Mechanism::Gssapi),
            None => Ok(Mechanism::ScramSha512),
        }
    }

    fn with_password(&self, mechanism: Mechanism) -> Result<Login, LoginError> {
        let user = self.exact(names::USER).ok_or(LoginError::NoUser(mechanism))?;
        let password = self.exact(names::PASSWORD).ok_or(LoginError::NoPassword(mechanism))?;
        // As in Java, only SCRAM looks at the option.
        let is_delegated = mechanism.scram_hash().is_some()
            && self.is_on(names::IS_DELEGATED, "tokenauth").map_err(LoginError::Invalid)?;
        Ok(match is_delegated {
            true => Login::delegation_token(mechanism, user, password),
            false => Login::password(mechanism, user, password),
        })
    }

    /// Uses the files that the properties turn on or name. Without any, it uses the default files.
    fn with_kerberos(&self) -> Result<LoginPlan, String> {
        let is_asked = |switch, shown, file| match self.get(switch) {
            Some(_) => self.is_on(switch, shown).map(Some),
            None => Ok(self.get(file).map(|_| true)),
        };
        let cache = is_asked(names::USES_CACHE, "useTicketCache", names::CACHE)?;
        let keytab = is_asked(names::USES_KEYTAB, "useKeyTab", names::KEYTAB)?;
        if (cache, keytab) == (Some(false), Some(false)) {
            return Err("GSSAPI needs useKeyTab=true or useTicketCache=true".to_owned());
        }
        let file = |name| self.owned(name).map_or(KerberosFile::Default, KerberosFile::Named);
        let kerberos = Some(KerberosIdentity {
            service: self.get(names::SERVICE).unwrap_or(DEFAULT_SERVICE).to_owned(),
            principal: self.owned(names::PRINCIPAL).or_else(|| self.owned(names::USER)),
            cache: cache.unwrap_or(keytab != Some(true)).then(|| file(names::CACHE)),
            keytab: keytab.unwrap_or(cache != Some(true)).then(|| file(names::KEYTAB)),
        });
        Ok(LoginPlan { login: Login::password(Mechanism::Gssapi, "", ""), source: None, kerberos })
    }

    fn with_token(&self) -> Result<LoginPlan, LoginError> {
        let source = match (self.get(names::TOKEN), self.get(names::TOKEN_URL)) {
            (Some(_), _) => None,
            _ if uses_iam(self.0) => Some(self.aws().map(|identity| BearerSource::Aws(Box::new(identity)))),
            (None, Some(url)) => Some(self.source_at(url)),
            (None, None) => return Err(LoginError::NoToken),
        };
        let login = Login::token(self.get(names::TOKEN).unwrap_or_default());
        let login = self.extensions().and_then(|extensions| login.with_extensions(extensions));
        Ok(LoginPlan {
            login: login.map_err(LoginError::Invalid)?,
            source: source.transpose().map_err(LoginError::Invalid)?,
            kerberos: None,
        })
    }

    /// Returns the extensions of Java's options, and those of librdkafka's list, in which `\,` is a
    /// comma.
    fn extensions(&self) -> Result<Vec<(String, String)>, String> {
        let mut extensions = BTreeMap::new();
        for (name, value) in self.0 {
            extensions.extend(name.strip_prefix(names::EXTENSION_PREFIX).map(|name| (name.to_owned(), value.clone())));
        }
        let mut previous = ' ';
        let is_separator = |c: char| std::mem::replace(&mut previous, c) != '\\' && c == ',';
        for pair in
            self.get(names::EXTENSIONS).unwrap_or_default().split(is_separator).filter(|it| !it.trim().is_empty())
        {
            let wrong = || format!("{} must have the form NAME=VALUE,NAME=VALUE", names::EXTENSIONS);
            let (name, value) = pair.split_once('=').ok_or_else(wrong)?;
            extensions.insert(name.trim().to_owned(), value.trim().replace("\\,", ","));
        }
        Ok(extensions.into_iter().collect())
    }

    fn source_at(&self, url: &str) -> Result<BearerSource, String> {
        for (name, supported) in CHOICES {
            if self.get(name).is_some_and(|value| !supported.iter().any(|it| it.eq_ignore_ascii_case(value))) {
                return Err(format!("{name} must be {}", supported.join(" or ")));
            }
        }
        match file_of_url(url) {
            Some("") => Err(format!("{} names no file", names::TOKEN_URL)),
            Some(path) => Ok(BearerSource::File(path.to_owned())),
            None => self.issuer(url).map(BearerSource::Issuer),
        }
    }

    fn issuer(&self, url: &str) -> Result<IssuerClient, String> {
        let rest = url.strip_prefix("https://").or_else(|| url.strip_prefix("http://"));
        let server = rest.and_then(|rest| rest.split(['/', '?']).next()).unwrap_or_default();
        if server.is_empty() || server.contains('@') || !url.bytes().all(|byte| byte.is_ascii_graphic()) {
            return Err(format!(
                "{} must be an https:, http: or file: URL without a user, spaces or quotes",
                names::TOKEN_URL
            ));
        }
        let required = |name: &str, part: &str| {
            self.owned(name)
                .ok_or_else(|| format!("the issuer needs sasl.oauthbearer.client.credentials.client.{part}"))
        };
        let pem =
            self.get(names::ISSUER_CA).map(|text| Pem::new("the truststore for the issuer", text.as_bytes().to_vec()));
        Ok(IssuerClient {
            url: url.to_owned(),
            id: required(names::CLIENT_ID, "id")?,
            secret: required(names::CLIENT_SECRET, "secret")?.into(),
            scope: self.owned(names::SCOPE),
            encodes_header: self.is_on(names::ENCODES_HEADER, names::ENCODES_HEADER)?,
            trusted: pem.as_ref().map(tls::certificates).transpose().map_err(|error| error.to_string())?,
        })
    }

    fn aws(&self) -> Result<AwsIdentity, String> {
        let keys = match (self.get(names::AWS_KEY_ID), self.get(names::AWS_SECRET_KEY)) {
            (Some(id), Some(secret)) => Some(AwsKeys::new(id, secret, self.get(names::AWS_SESSION_TOKEN))),
            (None, None) => None,
            _ => return Err("awsRoleAccessKeyId and awsRoleSecretAccessKey need each other".to_owned()),
        };
        let role = self.owned(names::AWS_ROLE).map(|arn| AwsRole {
            arn,
            session_name: self.owned(names::AWS_SESSION_NAME),
            external_id: self.owned(names::AWS_EXTERNAL_ID),
        });
        let (region, sts_region) = (self.owned(names::AWS_REGION), self.owned(names::AWS_STS_REGION));
        region.iter().chain(&sts_region).try_for_each(|region| check_region(region))?;
        Ok(AwsIdentity { region, sts_region, keys, profile: self.owned(names::AWS_PROFILE), role })
    }
}
