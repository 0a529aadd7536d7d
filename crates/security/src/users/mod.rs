//! The users of the cluster, and their SCRAM credentials.
//!
//! Invariant: a user has one or two credentials, with different hash functions and in their order.

mod credential;
mod decoy;

use std::collections::BTreeMap;

use ailurus_rt::Limit;
use serde::{Deserialize, Serialize};

use self::decoy::Decoys;
use crate::capacity::{Capacity, NameLimit};
use crate::refusal::SecurityRefusal;

pub use self::credential::{Credential, ITERATIONS, ScramHash};
pub use self::decoy::DecoyKey;

/// A request to change the credentials of one user.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct UserAlteration {
    /// The name of the user.
    pub user: String,
    /// Credentials to add, or to replace those with the same hash function.
    pub set: Vec<Credential>,
    /// Credentials to remove. They must exist.
    pub remove: Vec<ScramHash>,
    /// If true, the command has an effect only while the cluster has no users.
    pub only_as_first: bool,
    /// Secret random bytes. They become the cluster's key if it has none yet.
    pub decoy_key: DecoyKey,
}

/// A change of the users, as the controller's log stores it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum UserChange {
    /// The credentials of a user were replaced. An empty list removes the user.
    Credentials(String, Vec<Credential>),
    /// The cluster has got its key for decoys. It never changes.
    DecoyKey(DecoyKey),
}

/// All credentials of the cluster.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Users {
    all: BTreeMap<String, Vec<Credential>>,
    decoys: Decoys,
}

impl Users {
    /// Returns the number of users.
    pub fn count(&self) -> usize {
        self.all.len()
    }

    /// Returns the names of all users in their order.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.all.keys().map(String::as_str)
    }

    /// Returns the credentials of a user. An unknown user has none.
    pub fn credentials(&self, user: &str) -> &[Credential] {
        self.all.get(user).map_or(&[], Vec::as_slice)
    }

    /// Returns the credential against which a client is verified, and whether it is real. The decoy
    /// is computed in both cases, so that both take the same time.
    pub(crate) fn credential_or_decoy(&self, user: &str, hash: ScramHash) -> (Credential, bool) {
        let decoy = std::hint::black_box(self.decoys.of(user, hash));
        let real = self.credentials(user).iter().find(|credential| credential.hash == hash);
        (real.unwrap_or(&decoy).clone(), real.is_some())
    }

    /// Returns the hash functions for which any user has a credential.
    pub(crate) fn hashes_in_use(&self) -> impl Iterator<Item = ScramHash> {
        ScramHash::ALL.into_iter().filter(|hash| self.decoys.is_used(*hash))
    }

    pub(crate) fn decide(
        &self,
        command: UserAlteration,
        capacity: &Capacity,
    ) -> Result<Vec<UserChange>, SecurityRefusal> {
        let UserAlteration { user, set, remove, only_as_first, decoy_key } = command;
        check_name(&user, capacity.names)?;
        set.iter().try_for_each(|credential| credential::check(credential.iterations, &credential.salt))?;
        let before = self.credentials(&user);
        let mut after: BTreeMap<_, _> = before.iter().map(|credential| (credential.hash, credential.clone())).collect();
        if let Some(hash) = remove.into_iter().find(|hash| after.remove(hash).is_none()) {
            return Err(SecurityRefusal::NotFound(format!("user '{user}' has no credential for {}", hash.name())));
        }
        after.extend(set.into_iter().map(|credential| (credential.hash, credential)));
        let after: Vec<Credential> = after.into_values().collect();
        if after == before || (only_as_first && !self.all.is_empty()) {
            return Ok(Vec::new());
        }
        let users_max = capacity.users;
        if before.is_empty() && self.all.len() >= users_max {
            let why = format!("the cluster has {users_max} users, which is the limit; raise max.users");
            return Err(SecurityRefusal::full(Limit::Users, why));
        }
        let key = self.decoys.key.is_none().then_some(UserChange::DecoyKey(decoy_key));
        Ok(key.into_iter().chain([UserChange::Credentials(user, after)]).collect())
    }

    pub(crate) fn apply(&mut self, change: &UserChange) {
        match change {
            UserChange::DecoyKey(key) => self.decoys.key = Some(*key),
            UserChange::Credentials(user, credentials) => {
                let before = match credentials.is_empty() {
                    true => self.all.remove(user),
                    false => self.all.insert(user.clone(), credentials.clone()),
                };
                before.iter().flatten().for_each(|credential| self.decoys.uncount(credential));
                credentials.iter().for_each(|credential| self.decoys.count(credential));
            }
        }
    }

    pub(crate) fn snapshot(&self) -> impl Iterator<Item = UserChange> {
        let users =
            self.all.iter().map(|(user, credentials)| UserChange::Credentials(user.clone(), credentials.clone()));
        self.decoys.key.map(UserChange::DecoyKey).into_iter().chain(users)
    }
}

/// Checks that a text can be the name of a user.
///
/// # Errors
/// The name is empty or too long, or contains a control character.
pub fn check_name(user: &str, NameLimit(bytes_max): NameLimit) -> Result<(), SecurityRefusal> {
    let fits = Limit::NameBytes.admits(user.len() <= bytes_max, "the name of a user is too long");
    match user.is_empty() || !fits || user.contains(char::is_control) {
        true => Err(SecurityRefusal::Invalid(format!(
            "a user name has 1 to {bytes_max} bytes (max.name.bytes) and no control characters"
        ))),
        false => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::ScramHash::{Sha256, Sha512};
    use super::*;

    fn command(user: &str, set: &[(ScramHash, u32, &[u8])], remove: &[ScramHash]) -> UserAlteration {
        let set = set.iter().map(|(hash, iterations, salt)| Credential::new(*hash, *iterations, salt, b"x")).collect();
        UserAlteration {
            user: user.into(),
            set,
            remove: remove.into(),
            only_as_first: false,
            decoy_key: DecoyKey([7; 32]),
        }
    }

    const USERS_MAX: usize = 100;

    fn run(users: &mut Users, command: UserAlteration) -> Result<(), SecurityRefusal> {
        users
            .decide(command, &Capacity { users: USERS_MAX, ..Capacity::default() })
            .map(|changes| changes.iter().for_each(|change| users.apply(change)))
    }

    #[test]
    fn credentials_are_set_and_removed_by_mechanism() {
        let mut users = Users::default();
        run(&mut users, command("a", &[(Sha512, 4096, b"s"), (Sha256, 4096, b"s")], &[])).unwrap();
        run(&mut users, command("a", &[(Sha256, 8192, b"s")], &[Sha512])).unwrap();
        assert_eq!(users.credentials("a"), [Credential::new(Sha256, 8192, b"s", b"x")]);
        assert!(matches!(run(&mut users, command("a", &[], &[Sha256, Sha512])), Err(SecurityRefusal::NotFound(_))));
        run(&mut users, UserAlteration { only_as_first: true, ..command("b", &[(Sha256, 4096, b"s")], &[]) }).unwrap();
        run(&mut users, command("a", &[], &[Sha256])).unwrap();
        assert_eq!((users.count(), users.hashes_in_use().count()), (0, 0));
    }

    #[test]
    fn names_iterations_salts_and_the_number_of_users_are_limited() {
        let mut users = Users::default();
        let long = "a".repeat(NameLimit::default().0 + 1);
        let cases =
            [("", 4096, 1), (&long, 4096, 1), ("a\n", 4096, 1), ("a", 4095, 1), ("a", 16385, 1), ("a", 4096, 257)];
        for (user, iterations, salt) in cases {
            let refused = run(&mut users, command(user, &[(Sha256, iterations, &vec![0; salt])], &[]));
            assert!(matches!(refused, Err(SecurityRefusal::Invalid(_))), "{user} {iterations} {salt}");
        }
        let one = command("", &[(Sha256, 4096, b"s")], &[]);
        let mut create = |user: usize| run(&mut users, UserAlteration { user: user.to_string(), ..one.clone() });
        (0..USERS_MAX).try_for_each(&mut create).unwrap();
        assert!(matches!(create(USERS_MAX), Err(SecurityRefusal::Full(_))));
        run(&mut users, command("0", &[(Sha512, 4096, b"s")], &[])).unwrap();
    }

    #[test]
    fn decoys_look_real_and_depend_only_on_the_stored_state() {
        let mut users = Users::default();
        let decoy = |users: &Users, name: &str| users.credential_or_decoy(name, Sha256).0;
        run(&mut users, command("java", &[(Sha256, 8192, b"1a3v0q9zk2m4c8b7n5l6j0h1gf")], &[])).unwrap();
        let first = decoy(&users, "nobody");
        assert_eq!(first.iterations, 8192);
        assert!(first.salt.iter().all(u8::is_ascii_alphanumeric));
        assert_ne!(first.salt, decoy(&users, "nobody2").salt);

        let same_shape = command("other", &[(Sha256, 8192, b"zq9zk2m4c8b7n5l6j0h1gf000")], &[]);
        run(&mut users, UserAlteration { decoy_key: DecoyKey([8; 32]), ..same_shape }).unwrap();
        let mut restored = Users::default();
        users.snapshot().for_each(|change| restored.apply(&change));
        assert_eq!((&restored, decoy(&restored, "nobody")), (&users, first.clone()));
        restored.apply(&UserChange::DecoyKey(DecoyKey([8; 32])));
        assert_ne!(decoy(&restored, "nobody").salt, first.salt);

        run(&mut users, command("c", &[(Sha256, 4096, &[0xff; 64])], &[])).unwrap();
        let long = (0..100).filter(|name| decoy(&users, &name.to_string()).salt.len() == 64).count();
        assert!((25..75).contains(&long), "{long} of 100 decoys have the second shape");
    }

    /// Returns the salts of 400 unknown names in a cluster whose users have these salts.
    fn decoy_salts(real: &[&[u8]]) -> Vec<Vec<u8>> {
        let mut users = Users::default();
        for (user, salt) in real.iter().enumerate() {
            run(&mut users, command(&format!("user{user}"), &[(Sha256, 4096, salt)], &[])).unwrap();
        }
        (0..400).map(|name| users.credential_or_decoy(&name.to_string(), Sha256).0.salt).collect()
    }

    #[test]
    fn decoys_imitate_the_salts_of_every_tool() {
        let java = decoy_salts(&[b"zq9zk2m4c8b7n5l6j0h1gf000"]);
        assert!(java.iter().all(|salt| salt[0] != b'0' && (salt.len() < 26 || salt[0] == b'1')));
        assert!((130..200).contains(&java.iter().filter(|salt| salt.len() == 26).count()), "41 % have 26 digits");
        assert!(decoy_salts(&[b"00ff17c3"]).concat().iter().all(u8::is_ascii_hexdigit));
        let mixed = decoy_salts(&[b"Zq9zK2m4"]).concat();
        assert!(mixed.iter().all(u8::is_ascii_alphanumeric) && mixed.iter().any(u8::is_ascii_uppercase));

        let real: Vec<&[u8]> = (16..40).map(|length| &[0xff; 40][..length]).collect();
        let (before, after) = (decoy_salts(&real[1..]), decoy_salts(&real));
        assert!(real.iter().all(|real| after.iter().any(|salt| salt.len() == real.len())), "no shape is left out");
        let is_kept_or_new = |(old, new): (&Vec<u8>, &Vec<u8>)| old == new || (new.len() == 16 && old[..16] != new[..]);
        assert!(before.iter().zip(&after).all(is_kept_or_new));
    }
}
