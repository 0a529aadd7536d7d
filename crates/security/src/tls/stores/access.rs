//! The passwords of a store, and the limits of the work that a file may demand.

use std::num::NonZeroU32;

use zeroize::Zeroizing;

use super::fault::KeystoreFault;

/// Maximum iterations of one derivation of a key. Java has the same limit.
const ITERATIONS_MAX: u32 = 5_000_000;
/// Maximum iterations of a file. A store with one key needs three derivations.
const FILE_ITERATIONS_MAX: u32 = 4 * ITERATIONS_MAX;

/// Bytes that are erased when they are dropped.
pub(super) type ErasedBytes = Zeroizing<Vec<u8>>;

/// The passwords of a keystore or a truststore. An empty password counts as unset.
#[derive(Clone)]
pub struct KeystoreAccess {
    pub(super) store: StorePassword,
    pub(super) key: StorePassword,
    iterations_max: u32,
}

impl KeystoreAccess {
    /// Takes the values of `ssl.keystore.password` and `ssl.key.password`.
    pub fn for_keys(store: Option<&str>, key: Option<&str>) -> KeystoreAccess {
        KeystoreAccess {
            store: StorePassword::new("ssl.keystore.password", store),
            key: StorePassword::new("ssl.key.password", key),
            iterations_max: FILE_ITERATIONS_MAX,
        }
    }

    /// Takes the value of `ssl.truststore.password`.
    pub fn for_trust(store: Option<&str>) -> KeystoreAccess {
        let store = StorePassword::new("ssl.truststore.password", store);
        KeystoreAccess { store, ..KeystoreAccess::for_keys(None, None) }
    }

    /// Replaces the password of the store by that of another setting, if this setting has a value.
    /// A key then has this password too.
    pub fn with_store_password(self, setting: &'static str, text: Option<&str>) -> KeystoreAccess {
        let (store, key) = (StorePassword::new(setting, text), StorePassword::new(self.key.setting, None));
        if store.is_set() { KeystoreAccess { store, key, ..self } } else { self }
    }

    /// Replaces the password of the key by that of another setting, if this setting has a value.
    /// Errors also ask for this setting if the key has no password yet.
    pub fn with_key_password(self, setting: &'static str, text: Option<&str>) -> KeystoreAccess {
        let key = StorePassword::new(setting, text);
        if key.is_set() || !self.key.is_set() { KeystoreAccess { key, ..self } } else { self }
    }

    /// Replaces the limit for the sum of a file's iterations.
    pub fn with_iterations_max(self, iterations_max: u32) -> KeystoreAccess {
        KeystoreAccess { iterations_max, ..self }
    }

    pub(super) fn budget(&self) -> IterationBudget {
        IterationBudget { spent: 0, max: self.iterations_max }
    }
}

/// A password with the name of its setting.
#[derive(Clone)]
pub(super) struct StorePassword {
    pub(super) setting: &'static str,
    text: Zeroizing<String>,
}

impl StorePassword {
    fn new(setting: &'static str, text: Option<&str>) -> StorePassword {
        StorePassword { setting, text: Zeroizing::new(text.unwrap_or_default().to_owned()) }
    }

    pub(super) fn is_set(&self) -> bool {
        !self.text.is_empty()
    }

    /// Returns the fault of a file that this password does not open.
    pub(super) fn mismatch(&self) -> KeystoreFault {
        if self.is_set() { KeystoreFault::WrongPassword(self.setting) } else { KeystoreFault::NoPassword(self.setting) }
    }

    pub(super) fn utf8(&self) -> &[u8] {
        self.text.as_bytes()
    }

    pub(super) fn utf16(&self) -> ErasedBytes {
        self.big_endian(self.text.encode_utf16())
    }

    /// Returns the encodings that tools use for the derivation of PKCS #12. The standard one is
    /// first.
    pub(super) fn pkcs12_forms(&self) -> Vec<ErasedBytes> {
        let mut forms = vec![self.big_endian(self.text.encode_utf16().chain([0]))];
        if !self.is_set() {
            // Libraries encode an absent password without the terminator.
            forms.push(ErasedBytes::default());
        } else if !self.text.is_ascii() {
            // OpenSSL 1.0 and LibreSSL take each byte as a character.
            forms.push(self.big_endian(self.text.bytes().map(u16::from).chain([0])));
        }
        forms
    }

    fn big_endian(&self, units: impl Iterator<Item = u16>) -> ErasedBytes {
        let mut bytes = Zeroizing::new(Vec::with_capacity(2 * self.text.len() + 2));
        bytes.extend(units.flat_map(u16::to_be_bytes));
        bytes
    }
}

/// The iterations that one file has demanded.
pub(super) struct IterationBudget {
    spent: u32,
    max: u32,
}

impl IterationBudget {
    /// Admits a derivation before it begins.
    pub(super) fn spend(&mut self, iterations: u32) -> Result<NonZeroU32, KeystoreFault> {
        if iterations > ITERATIONS_MAX {
            return Err(KeystoreFault::Limit(ITERATIONS_MAX as usize, "iterations for one password"));
        }
        self.spent = self.spent.saturating_add(iterations);
        if self.spent > self.max {
            return Err(KeystoreFault::Limit(self.max as usize, "iterations for one file"));
        }
        NonZeroU32::new(iterations).ok_or(KeystoreFault::Damaged)
    }
}
