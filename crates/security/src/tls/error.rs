//! The mistakes in a configuration of TLS, each with its remedy.

/// The reason why a configuration or a certificate cannot be used. `place` is the file or the
/// setting with the mistake.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[allow(missing_docs, reason = "the message of each variant is its documentation")]
pub enum TlsConfigError {
    #[error(
        "{place} is a Java keystore (JKS), but PEM is needed here; convert it with `keytool -importkeystore \
         -srckeystore {place} -destkeystore store.p12 -deststoretype PKCS12` and `openssl pkcs12 -in store.p12 \
         -nodes -out store.pem`"
    )]
    Jks { place: String },
    #[error(
        "{place} is a PKCS12 store, but PEM is needed here; convert it with `openssl pkcs12 -in {place} -nodes \
         -out store.pem`"
    )]
    Pkcs12 { place: String },
    #[error("{place} cannot be read: {reason}")]
    Store { place: String, reason: String },
    #[error(
        "{place} is binary (DER), which is not read; convert a certificate with `openssl x509 -inform DER \
         -in {place} -out cert.pem`, and a key with `openssl pkey -inform DER -in {place} -out key.pem`"
    )]
    Der { place: String },
    #[error(
        "{place} has certificates in a bundle of PKCS#7, which is not read; convert it with `openssl pkcs7 -inform \
         {form} -in {place} -print_certs -out certs.pem`"
    )]
    Pkcs7 { place: String, form: &'static str },
    #[error(
        "{place} has a TRUSTED CERTIFICATE or an X509 CERTIFICATE of OpenSSL, which is not read; convert one with \
         `openssl x509 -in {place} -out cert.pem`, or all with `openssl storeutl -certs -out certs.pem {place}`"
    )]
    TrustedCertificate { place: String },
    #[error("{place} is Base64 without BEGIN and END lines; decode it with `base64 -d -i {place} > decoded`")]
    Base64 { place: String },
    #[error(
        "the key in {place} has the format of OpenSSH; convert a copy of the file with `ssh-keygen -p -m PKCS8 -f \
         COPY`"
    )]
    SshKey { place: String },
    #[error("{place} is damaged or incomplete: each BEGIN line needs an END line, with Base64 between them")]
    Damaged { place: String },
    #[error("{place} contains no certificate (-----BEGIN CERTIFICATE-----)")]
    NoCertificate { place: String },
    #[error("{place} contains a certificate that cannot be decoded: {reason}")]
    Undecodable { place: String, reason: String },
    #[error(
        "{place} contains no private key (-----BEGIN PRIVATE KEY-----); a keystore has the key and the chain in \
         one file, unless ssl.keystore.key.location names the key"
    )]
    NoKey { place: String },
    #[error(
        "the key in {place} is encrypted, which is not supported here; decrypt it with `openssl pkey -in {place} -out \
         key.pem`, and let only its user read that file"
    )]
    EncryptedKey { place: String },
    #[error("the key in {place} is not supported; use RSA with 2048 to 4096 bits, ECDSA P-256 or P-384, or Ed25519")]
    UnsupportedKey { place: String },
    #[error("the key in {key} does not belong to the certificate `{subject}` in {place}")]
    KeyMismatch { place: String, key: String, subject: String },
    #[error(
        "the certificates in {place} are in the wrong order, or one is missing: {reason}; the certificate of the \
         key comes first, and each certificate is followed by its issuer"
    )]
    Order { place: String, reason: String },
    #[error("the certificate `{subject}` in {place} expired at {time}; renew it")]
    Expired { place: String, subject: String, time: String },
    #[error("the certificate `{subject}` in {place} is not valid before {time}; check the clock of this machine")]
    NotYetValid { place: String, subject: String, time: String },
    #[error("{0} needs the CAs of the other end in ssl.truststore.location or ssl.truststore.certificates")]
    NoTruststore(&'static str),
    #[error(
        "the chain in {place} ends with a certificate of `{issuer}`, which is not in the truststore; append the \
         intermediate certificates to the chain, or add the CA to the truststore"
    )]
    Incomplete { place: String, issuer: String },
    #[error(
        "the key of `{subject}` is {kind}, which is not supported; issue that certificate again for a key of RSA with \
         2048 to 8192 bits, ECDSA P-256, P-384 or P-521, or Ed25519"
    )]
    CertificateKey { subject: String, kind: String },
    #[error(
        "`{subject}` is signed with {algorithm}, which is not supported; issue that certificate again with RSA or \
         ECDSA and SHA-256, SHA-384 or SHA-512 (for RSA-PSS, with `-sigopt rsa_pss_saltlen:digest`), or with Ed25519"
    )]
    CertificateSignature { subject: String, algorithm: String },
    #[error(
        "`{subject}` has the critical extension {extension}, which is not supported; issue that certificate again \
         without the extension, or without its critical mark"
    )]
    CriticalExtension { subject: String, extension: String },
    #[error("{problem}; {remedy}")]
    Chain { problem: String, remedy: &'static str },
    #[error(
        "other brokers would refuse the certificate in {place}: {reason}; a broker needs a trusted certificate for \
         both serverAuth and clientAuth"
    )]
    UnfitForBrokers { place: String, reason: String },
    #[error("the subject `{0}` is not that of a broker; see cluster.ssl.principals")]
    NotABroker(String),
    #[error("no rule of ssl.principal.mapping.rules gives a name for the subject `{0}`")]
    Unmapped(String),
    #[error("{setting}: {reason}")]
    Setting { setting: &'static str, reason: String },
}
