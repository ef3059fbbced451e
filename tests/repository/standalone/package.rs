//! A user's package outside the workspace, which Cargo resolves and builds on its own.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use super::pages::Listing;

pub(super) struct Package {
    name: String,
    directory: PathBuf,
}

impl Package {
    /// Writes the package, and runs its `cargo add` lines with the workspace's versions as the start.
    pub(super) fn new(name: &str, listing: &Listing) -> Package {
        let directory = target_directory().join("packages").join(name);
        fs::create_dir_all(directory.join("src")).unwrap();

        let manifest = format!("[package]\nname = \"{name}\"\nedition = \"2024\"\n\n[workspace]\n");
        fs::write(directory.join("Cargo.toml"), manifest).unwrap();
        fs::write(directory.join("src/main.rs"), &listing.code).unwrap();
        fs::copy("Cargo.lock", directory.join("Cargo.lock")).unwrap();

        let package = Package { name: name.to_owned(), directory };
        for line in &listing.dependencies {
            package.add(line);
        }
        package
    }

    /// Runs `cargo add`, with this checkout in place of `--git REPOSITORY`.
    fn add(&self, line: &str) {
        let mut command = self.cargo("add");
        match Vec::from_iter(line.split_whitespace())[..] {
            ["--git", "REPOSITORY", name, ref options @ ..] => {
                command.arg("--path").arg(directory_of(name)).args(options)
            }
            ref arguments => command.args(arguments),
        };
        stdout_of(&mut command).unwrap_or_else(|error| panic!("cargo add {line}: {error}"));
    }

    /// Type-checks the program and its tests, and returns the compiler's errors.
    pub(super) fn check(&self) -> Result<(), String> {
        let result = stdout_of(self.cargo("check").arg("--all-targets"));
        result.map(drop).map_err(|error| format!("{}: {error}", self.name))
    }

    /// Builds the program, and returns a command that runs it in `directory`.
    pub(super) fn build(&self, directory: &Path) -> Command {
        stdout_of(&mut self.cargo("build"))
            .unwrap_or_else(|error| panic!("{}: {error}", self.name));

        let mut command = Command::new(target_directory().join("debug").join(&self.name));
        command.current_dir(directory);
        command
    }

    fn cargo(&self, subcommand: &str) -> Command {
        let mut command = Command::new(env!("CARGO"));
        command.args([subcommand, "--quiet"]).current_dir(&self.directory);
        command.env("CARGO_TARGET_DIR", target_directory());
        command.env("CARGO_INCREMENTAL", "0").env("CARGO_PROFILE_DEV_DEBUG", "false");
        command
    }
}

/// Runs a command, and returns its output, or what it wrote to stderr if it failed.
pub(super) fn stdout_of(command: &mut Command) -> Result<String, String> {
    let output = command.output().unwrap();
    if !output.status.success() {
        return Err(String::from_utf8_lossy(&output.stderr).into_owned());
    }
    Ok(String::from_utf8(output.stdout).unwrap())
}

/// Returns the directory that all these packages share, beside `tmp` in that of the workspace.
fn target_directory() -> PathBuf {
    Path::new(env!("CARGO_TARGET_TMPDIR")).with_file_name("standalone")
}

/// Returns the directory of one of our crates.
fn directory_of(name: &str) -> PathBuf {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));

    // It is no member of the workspace.
    if name == "raftlens-openraft" {
        return root.join("tracer/openraft");
    }

    let manifest = fs::read_to_string("Cargo.toml").unwrap();
    let entry = manifest.lines().find(|line| line.starts_with(&format!("{name} = {{ version")));
    let (_, path) = entry.unwrap().split_once("path = \"").unwrap();
    root.join(path.split('"').next().unwrap())
}
