//! Writes the reference pages that are generated from the code. Each page has a test, in the crate
//! that declares its content, which compares the page with the code.

use std::path::{Path, PathBuf};

/// Returns the repository's `docs` folder.
pub fn folder() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../docs")
}

/// Writes all generated pages below `folder`, and the chart's list of settings beside it.
pub fn write(folder: &Path) -> Result<(), String> {
    let pages = [
        ("reference/settings.md", ailurus_settings::reference::page()),
        ("../packaging/helm/ailurus/files/settings.yaml", ailurus_settings::reference::names()),
    ];
    for (name, page) in pages {
        let path = folder.join(name);
        let failed = |error: std::io::Error| format!("{}: {error}", path.display());
        std::fs::create_dir_all(path.parent().expect("pages lie below the folder")).map_err(failed)?;
        std::fs::write(&path, page).map_err(failed)?;
    }
    Ok(())
}
