//! `cargo xtask dist`: builds all artifacts of a release from one compiled program.
//!
//! `docs/operations/install.md` lists them. The checksums are written last, so a folder without
//! them is incomplete.

use std::path::{Path, PathBuf};
use std::process::Command;

use crate::files::{self, failed};
use crate::process::run;
use crate::{image, package};

const HELP: &str = "usage: cargo xtask dist [--bin PATH]

Writes the tarballs, the Debian package, the images, the chart, the wheel, the list of the dependencies' licences and
SHA256SUMS to target/dist/VERSION, and prints that folder. The program is built for release, or taken from PATH.
Needs a git clone, and Debian or Ubuntu with buildah and Python 3.14.";

/// The files of the repository that lie beside the program in its tarball.
const BESIDE_PROGRAM: [&str; 3] = ["CHANGELOG.md", "packaging/ailurus.service", "packaging/ailurus.toml"];

/// The list that `packaging/notices` writes.
const DEPENDENCIES: &str = "dependencies.tsv";

/// Builds the artifacts. `arguments` are the command line arguments after `dist`.
pub fn dist(repository: &Path, arguments: &[String]) -> Result<(), String> {
    let given = match arguments {
        [] => None,
        [flag, path] if flag == "--bin" => Some(std::path::absolute(path).map_err(|_| HELP)?),
        _ => return Err(HELP.to_owned()),
    };
    let repository = &repository.canonicalize().map_err(failed(repository))?;
    let target = package::target(repository);
    let target = std::path::absolute(&target).map_err(failed(&target))?;
    check_tools()?;
    let program = given.map_or_else(|| package::build(repository, &target), Ok)?;
    println!("{}", write(repository, &program, &target)?.display());
    Ok(())
}

/// Checks that the tools for packing exist. Call it before the long build of the program.
pub(crate) fn check_tools() -> Result<(), String> {
    for tool in ["buildah", "dpkg-deb", "git", "strip"] {
        run(Command::new(tool).arg("--version"))?;
    }
    check_python(&run(Command::new("python3").arg("--version"))?)
}

/// Checks the output of `python3 --version`.
fn check_python(output: &str) -> Result<(), String> {
    match output.strip_prefix("Python 3.").and_then(|rest| rest.split('.').next()?.parse::<u32>().ok()) {
        Some(14..) => Ok(()),
        _ => Err(format!("python3 is {}; the wheel is packed with Python 3.14 or later", output.trim())),
    }
}

/// Returns the folder for the artifacts of a version.
pub(crate) fn folder(target: &Path, version: &str) -> PathBuf {
    target.join("dist").join(version)
}

/// Writes the artifacts of `program`, and returns their folder. All paths must be absolute.
pub(crate) fn write(repository: &Path, program: &Path, target: &Path) -> Result<PathBuf, String> {
    let (version, commit) = image::version_and_commit(&run(Command::new(program).arg("--version"))?)?;
    check_origin(repository, &commit)?;
    let (folder, work) = (folder(target, &version), target.join("dist/work"));
    files::empty_folder(&folder)?;
    files::empty_folder(&work)?;
    let artifacts = Artifacts { repository, version, folder, work };
    artifacts.sources(&commit)?;
    artifacts.chart()?;
    let unpacked = artifacts.program(program)?;
    artifacts.wheel(&unpacked)?;
    artifacts.add(&unpacked.join("licences").join(DEPENDENCIES))?;
    artifacts.add(&package::debian(repository, program, target)?)?;
    image::native_archives(repository, program, target)?.iter().try_for_each(|archive| artifacts.add(archive))?;
    artifacts.checksums()?;
    std::fs::remove_dir_all(&artifacts.work).map_err(failed(&artifacts.work))?;
    Ok(artifacts.folder)
}

/// Checks that the working tree has the version and the dependencies of the program's commit.
/// Otherwise the chart and the licences would describe another program.
fn check_origin(repository: &Path, commit: &str) -> Result<(), String> {
    if commit.is_empty() {
        return Err("the program does not name its commit, so its sources cannot be packed".to_owned());
    }
    match run(Command::new("git").args(["diff", "--name-only", commit, "--", "Cargo.lock"]).current_dir(repository)) {
        Ok(changed) if changed.is_empty() => Ok(()),
        Ok(_) => Err(format!("Cargo.lock differs from that of the program's commit; check out {commit}")),
        Err(reason) => Err(format!("{reason}; does this clone have the program's commit {commit}?")),
    }
}

/// The folder of one version, while it is written.
struct Artifacts<'a> {
    repository: &'a Path,
    version: String,
    folder: PathBuf,
    /// The folder in which the contents of tarballs are collected.
    work: PathBuf,
}

impl Artifacts<'_> {
    fn sources(&self, commit: &str) -> Result<(), String> {
        let name = format!("ailurus-{}", self.version);
        let mut git = Command::new("git");
        git.args(["archive", "--prefix", &format!("{name}/"), "--output"]);
        run(git.arg(self.folder.join(format!("{name}.tar.gz"))).arg(commit).current_dir(self.repository)).map(drop)
    }

    /// Writes the chart. Its archive is a tarball of its folder, so Helm is not needed.
    fn chart(&self) -> Result<(), String> {
        run(Command::new("cp").arg("--recursive").arg(self.repository.join("packaging/helm/ailurus")).arg(&self.work))?;
        files::copy(&self.repository.join("LICENSE"), &self.work.join("ailurus/LICENSE"), 0o644)?;
        self.pack("ailurus", &format!("ailurus-{}.tgz", self.version))
    }

    /// Writes the tarball of the program, and returns the folder with its content.
    fn program(&self, program: &Path) -> Result<PathBuf, String> {
        let name = format!("ailurus-{}-linux-{}", self.version, std::env::consts::ARCH);
        let root = self.work.join(&name);
        package::install_program(program, &root.join("ailurus"))?;
        BESIDE_PROGRAM.iter().try_for_each(|file| copy_into(&self.repository.join(file), &root))?;
        copy_into(&self.repository.join("LICENSE"), &root.join("licences"))?;
        package::write_notices(self.repository, &root.join("licences"))?;
        self.pack(&name, &format!("{name}.tar.gz"))?;
        Ok(root)
    }

    /// Writes the wheel, given the content of the program's tarball.
    fn wheel(&self, unpacked: &Path) -> Result<(), String> {
        let mut wheel = Command::new(self.repository.join("packaging/pack-wheel"));
        run(wheel.args(["ailurus", &self.version, "licences"]).arg(&self.folder).current_dir(unpacked)).map(drop)
    }

    fn add(&self, file: &Path) -> Result<(), String> {
        copy_into(file, &self.folder)
    }

    /// Packs a folder of `work`, without the developer's user and permissions.
    fn pack(&self, name: &str, tarball: &str) -> Result<(), String> {
        let mut tar = Command::new("tar");
        tar.args(["--create", "--gzip", "--sort=name", "--owner=root:0", "--group=root:0", "--mode=u=rwX,go=rX"]);
        run(tar.arg("--file").arg(self.folder.join(tarball)).arg(name).current_dir(&self.work)).map(drop)
    }

    fn checksums(&self) -> Result<(), String> {
        let names = std::fs::read_dir(&self.folder).and_then(|all| all.map(|entry| Ok(entry?.file_name())).collect());
        let mut names: Vec<_> = names.map_err(failed(&self.folder))?;
        names.sort();
        let sums = run(Command::new("sha256sum").args(names).current_dir(&self.folder))?;
        files::write(&self.folder.join("SHA256SUMS"), sums)
    }
}

fn copy_into(file: &Path, folder: &Path) -> Result<(), String> {
    files::copy(file, &folder.join(file.file_name().expect("a file has a name")), 0o644)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_old_python_is_refused() {
        assert_eq!([check_python("Python 3.14.8\n"), check_python("Python 3.15.0rc1\n")], [Ok(()), Ok(())]);
        for old in ["Python 3.9.18", "Python 3.11.2"] {
            assert!(check_python(old).is_err_and(|reason| reason.contains(old)));
        }
    }
}
