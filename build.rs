//! Finds the commit that is built, for `raftlens --version`.

use std::path::Path;
use std::process::Command;
use std::{env, fs};

/// The digits of a commit that are printed.
const COMMIT_DIGITS: usize = 8;

fn main() {
    println!("cargo::rerun-if-changed=build.rs");

    // An unoptimized build is for work on the code, where each commit would compile the tests again.
    let is_work = env::var("OPT_LEVEL").is_ok_and(|level| level == "0");
    let commit = if is_work { None } else { of_package().or_else(of_checkout) };

    let version = env!("CARGO_PKG_VERSION");
    match commit.as_ref().and_then(|commit| commit.get(..COMMIT_DIGITS)) {
        Some(commit) => println!("cargo::rustc-env=RAFTLENS_VERSION={version} ({commit})"),
        None => println!("cargo::rustc-env=RAFTLENS_VERSION={version}"),
    }
}

/// Returns the commit that `cargo package` recorded.
fn of_package() -> Option<String> {
    let recorded = fs::read_to_string(".cargo_vcs_info.json").ok()?;
    let (_, rest) = recorded.split_once("\"sha1\":")?;
    rest.split('"').nth(1).map(str::to_owned)
}

/// Returns the commit that is checked out. A copy inside another repository has none.
fn of_checkout() -> Option<String> {
    if !Path::new(".git").exists() {
        return None;
    }

    // Cargo would always run this script again for a file that is missing.
    for name in ["HEAD", "logs/HEAD"] {
        let path = git(&["rev-parse", "--git-path", name])?;
        if Path::new(&path).exists() {
            println!("cargo::rerun-if-changed={path}");
        }
    }
    git(&["rev-parse", "HEAD"])
}

fn git(arguments: &[&str]) -> Option<String> {
    let output = Command::new("git").args(arguments).output().ok()?;
    let text = String::from_utf8(output.stdout).ok().filter(|_| output.status.success())?;
    Some(text.trim().to_owned())
}
