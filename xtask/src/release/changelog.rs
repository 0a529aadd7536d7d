//! The sections of `CHANGELOG.md`.

use super::version::Version;

const UNRELEASED: &str = "\n## Unreleased\n";

/// Returns the changelog with the entries of "Unreleased" in a section of the release.
pub(super) fn close(changelog: &str, version: Version) -> Result<String, String> {
    let (head, rest) = changelog.split_once(UNRELEASED).ok_or("the section \"Unreleased\" is missing")?;
    let mut section = rest.lines().take_while(|line| !line.starts_with("## "));
    if section.all(|line| line.trim().is_empty() || line.starts_with('#')) {
        return Err("the section \"Unreleased\" is empty: say what the release brings".to_owned());
    }
    Ok(format!("{head}\n## Release {version}\n{rest}"))
}

/// Returns the changelog with an empty section "Unreleased" above the newest release.
pub(super) fn open(changelog: &str) -> Result<String, String> {
    let (head, rest) = changelog.split_once("\n## ").ok_or("no release has a section")?;
    Ok(format!("{head}{UNRELEASED}\n## {rest}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn closed(changelog: &str) -> Result<String, String> {
        close(changelog, "0.3.0".parse().unwrap())
    }

    #[test]
    fn the_entries_move_to_the_release_and_a_new_section_opens() {
        let released = closed("# Changelog\n\n## Unreleased\n\n- New.\n\n## Release 0.2.0\n\n- Old.\n").unwrap();
        assert_eq!(released, "# Changelog\n\n## Release 0.3.0\n\n- New.\n\n## Release 0.2.0\n\n- Old.\n");
        assert_eq!(open(&released).unwrap(), released.replace("# Changelog\n", "# Changelog\n\n## Unreleased\n"));
    }

    #[test]
    fn a_release_needs_entries() {
        for (changelog, refusal) in [
            ("# Changelog\n\n## Release 0.2.0\n\n- Old.\n", "missing"),
            ("# Changelog\n\n## Unreleased\n", "empty"),
            ("# Changelog\n\n## Unreleased\n## Release 0.2.0\n\n- Old.\n", "empty"),
            ("# Changelog\n\n## Unreleased\n \n### Fixes\n\n## Release 0.2.0\n\n- Old.\n", "empty"),
        ] {
            assert!(closed(changelog).unwrap_err().contains(refusal), "{changelog}");
        }
    }
}
