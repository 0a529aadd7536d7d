//! Explains why a data directory cannot be written, by naming its owner and the user that runs the
//! broker.

use std::path::{Path, PathBuf};

/// Returns an error message with the owner of `dir`. If `dir` does not exist, the message names the
/// nearest existing parent directory, because `dir` would be created there.
pub fn no_write_access(dir: &Path) -> String {
    let dir = std::path::absolute(dir).unwrap_or_else(|_| dir.to_owned());
    let owned = |dir: &Path| Some((dir.to_owned(), rustix::fs::stat(dir).ok()?.st_uid));
    let (found, owner) = dir.ancestors().find_map(owned).unwrap_or((PathBuf::from("/"), 0));
    #[allow(clippy::disallowed_methods, reason = "a look at the users of this machine, once, before the process ends")]
    let users = std::fs::read("/etc/passwd").unwrap_or_default();
    sentence(&found, owner, rustix::process::geteuid().as_raw(), &String::from_utf8_lossy(&users))
}

fn sentence(dir: &Path, owner: u32, runner: u32, users: &str) -> String {
    let (owner, runner) = (user(users, owner), user(users, runner));
    format!("no write access to {} (owner {owner}, running as {runner})", dir.display())
}

/// Returns the name of a user according to the text of `/etc/passwd`, or the number if it has no
/// name.
fn user(users: &str, id: u32) -> String {
    let fields = users.lines().map(|line| line.split(':').collect::<Vec<_>>());
    let name =
        fields.filter(|fields| fields.get(2) == Some(&&id.to_string()[..])).find_map(|fields| fields.first().copied());
    name.map_or_else(|| format!("user {id}"), str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn users_have_names() {
        let users = "root:x:0:0:root:/root:/bin/bash\nnobody:x:65534:65534::/:/bin/false\n";
        let said = sentence("/data".as_ref(), 0, 65534, users);
        assert_eq!(said, "no write access to /data (owner root, running as nobody)");
        assert_eq!(user(users, 1000), "user 1000");
    }
}
