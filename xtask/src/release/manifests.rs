//! The version in the workspace's manifest, in lock files and in the Helm chart.
//!
//! The files are edited as text. That keeps their comments, needs no network, and cannot update a
//! dependency by accident.

/// Returns the workspace's manifest with `version` as the version of its packages.
pub(super) fn set_in_manifest(manifest: &str, version: &str) -> Result<String, String> {
    let (head, rest) = manifest.split_once("[workspace.package]").ok_or("[workspace.package] is missing")?;
    let (table, tail) = rest.split_at(rest.find("\n[").unwrap_or(rest.len()));
    let table = set_version(table, version).ok_or("[workspace.package] has no version")?;
    Ok(format!("{head}[workspace.package]{table}{tail}"))
}

/// Returns the `Chart.yaml` with `version` as the version of the chart and of its image.
pub(super) fn set_in_chart(chart: &str, version: &str) -> Result<String, String> {
    ["version", "appVersion"].iter().try_fold(chart.to_owned(), |chart, key| {
        let (head, rest) = chart.split_once(&format!("\n{key}: ")).ok_or_else(|| format!("{key} is missing"))?;
        Ok(format!("{head}\n{key}: {version}{}", &rest[rest.find('\n').unwrap_or(rest.len())..]))
    })
}

/// Returns the packages of a lock file that are built from this repository. In the workspace's own
/// lock file, these are the packages that have its version.
pub(super) fn local_packages(lock: &str) -> Vec<&str> {
    lock.split("\n\n").filter_map(local_name).collect()
}

/// Returns a lock file with `version` as the version of these local packages.
pub(super) fn set_in_lock(lock: &str, packages: &[&str], version: &str) -> Result<String, String> {
    let edit = |entry: &str| match local_name(entry).filter(|name| packages.contains(name)) {
        Some(name) => set_version(entry, version).ok_or_else(|| format!("{name} has no version")),
        None => Ok(entry.to_owned()),
    };
    Ok(lock.split("\n\n").map(edit).collect::<Result<Vec<_>, _>>()?.join("\n\n"))
}

/// Returns the name in an entry of a lock file, unless the package comes from another source.
fn local_name(entry: &str) -> Option<&str> {
    let (name, rest) = entry.strip_prefix("[[package]]\nname = \"")?.split_once('"')?;
    (!rest.contains("\nsource = ")).then_some(name)
}

fn set_version(table: &str, version: &str) -> Option<String> {
    let (head, rest) = table.split_once("\nversion = \"")?;
    let (_, tail) = rest.split_once('"')?;
    Some(format!("{head}\nversion = \"{version}\"{tail}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_version_of_the_workspace_changes() {
        let manifest = |version: &str| {
            format!(
                "[a]\nversion = \"1\"\n\n[workspace.package]\nrust-version = \"1\"\nversion = \"{version}\" # Ours.\n\n\
                 [b]\nversion = \"1\"\n"
            )
        };
        assert_eq!(set_in_manifest(&manifest("1"), "2.0.0-dev"), Ok(manifest("2.0.0-dev")));
        assert!(set_in_manifest("[workspace.package]\nedition = \"2024\"\n\n[b]\nversion = \"1\"\n", "2").is_err());
    }

    #[test]
    fn only_the_packages_of_the_workspace_change_in_a_lock_file() {
        let lock = |version: &str| {
            format!(
                "version = 4\n\n\
                 [[package]]\nname = \"fuzz\"\nversion = \"0.1.0\"\ndependencies = [\n \"model\",\n]\n\n\
                 [[package]]\nname = \"model\"\nversion = \"{version}\"\n\n\
                 [[package]]\nname = \"wire\"\nversion = \"0.1.0\"\nsource = \"registry\"\n"
            )
        };
        assert_eq!(local_packages(&lock("0.1.0")), ["fuzz", "model"]);
        assert_eq!(set_in_lock(&lock("0.1.0"), &["model", "wire"], "0.2.0"), Ok(lock("0.2.0")));
    }

    #[test]
    fn the_files_of_this_repository_agree_on_the_version() {
        let version = env!("CARGO_PKG_VERSION");
        let (manifest, own) = (include_str!("../../../Cargo.toml"), include_str!("../../../Cargo.lock"));
        assert!(set_in_manifest(manifest, version).unwrap() == manifest);
        let chart = include_str!("../../../packaging/helm/ailurus/Chart.yaml");
        assert!(set_in_chart(chart, version).unwrap() == chart);
        assert!(set_in_chart(chart, "9.0.0").unwrap() == chart.replace(version, "9.0.0"));
        let packages = local_packages(own);
        for (folder, lock) in [
            (".", own),
            ("bench", include_str!("../../../bench/Cargo.lock")),
            ("fuzz", include_str!("../../../fuzz/Cargo.lock")),
            ("compat/raft-rs", include_str!("../../../compat/raft-rs/Cargo.lock")),
        ] {
            assert!(set_in_lock(lock, &packages, version).unwrap() == lock, "{folder} has another version");
            assert!(set_in_lock(lock, &packages, "0.0.0").unwrap() != lock, "{folder} has no package of ours");
        }
    }
}
