//! The mistakes in a configuration of TLS, each with its remedy.

/// The reason why a configuration or a certificate cannot be used. `origin` is the file or the
/// setting with the mistake.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the message of each variant is its documentation")]
pub enum Error {
    #[error(
        "{origin} is a Java keystore (JKS), but only PEM is supported; convert it with `keytool -importkeystore \
         -srckeystore {origin} -destkeystore store.p12 -deststoretype PKCS12` and `openssl pkcs12 -in store.p12 \
         -nodes -out store.pem`"
    )]
    Jks { origin: String },
    #[error(
        "{origin} is a PKCS12 store, but only PEM is supported; convert it with `openssl pkcs12 -in {origin} -nodes \
         -out store.pem`"
    )]
    Pkcs12 { origin: String },
    #[error(
        "{origin} is binary (DER), but only PEM is supported; convert a certificate with `openssl x509 -inform DER \
         -in {origin} -out cert.pem`, and a key with `openssl pkey -inform DER -in {origin} -out key.pem`"
    )]
    Der { origin: String },
    #[error("{origin} is damaged or incomplete: each BEGIN line needs an END line, with Base64 between them")]
    Damaged { origin: String },
    #[error("{origin} contains no certificate (-----BEGIN CERTIFICATE-----)")]
    NoCertificate { origin: String },
    #[error("{origin} contains a certificate that cannot be decoded: {reason}")]
    Undecodable { origin: String, reason: String },
    #[error(
        "{origin} contains no private key (-----BEGIN PRIVATE KEY-----); a keystore has the key and the chain in \
         one file, unless ssl.keystore.key.location names the key"
    )]
    NoKey { origin: String },
    #[error(
        "the key in {origin} is encrypted, which is not supported; decrypt it with `openssl pkey -in {origin} -out \
         key.pem`, and let only its user read that file"
    )]
    EncryptedKey { origin: String },
    #[error("the key in {origin} is not supported; use RSA with 2048 to 4096 bits, ECDSA P-256 or P-384, or Ed25519")]
    UnsupportedKey { origin: String },
    #[error("the key in {key} does not belong to the certificate `{subject}` in {origin}")]
    KeyMismatch { origin: String, key: String, subject: String },
    #[error(
        "the certificates in {origin} are in the wrong order, or one is missing: {reason}; the certificate of the \
         key comes first, and each certificate is followed by its issuer"
    )]
    Order { origin: String, reason: String },
    #[error("the certificate `{subject}` in {origin} expired at {time}; renew it")]
    Expired { origin: String, subject: String, time: String },
    #[error("the certificate `{subject}` in {origin} is not valid before {time}; check the clock of this machine")]
    NotYetValid { origin: String, subject: String, time: String },
    #[error("{0} needs the CAs of the other end in ssl.truststore.location or ssl.truststore.certificates")]
    NoTruststore(&'static str),
    #[error(
        "the chain in {origin} ends with a certificate of `{issuer}`, which is not in the truststore; append the \
         intermediate certificates to the chain, or add the CA to the truststore"
    )]
    Incomplete { origin: String, issuer: String },
    #[error(
        "other brokers would refuse the certificate in {origin}: {reason}; a broker needs a certificate of X.509 \
         version 3 that is not a CA, for both serverAuth and clientAuth"
    )]
    UnfitForBrokers { origin: String, reason: String },
    #[error("the subject `{0}` is not that of a broker; see cluster.ssl.principals")]
    NotABroker(String),
    #[error("no rule of ssl.principal.mapping.rules gives a name for the subject `{0}`")]
    Unmapped(String),
    #[error("{setting}: {reason}")]
    Setting { setting: &'static str, reason: String },
}
