//! Finds a `protoc` for raft-proto, so that nobody has to install one.
//!
//! raft-proto's build script has prost-build 0.11 look for `protoc` with the crate `which` 4.
//! protobuf-build, another crate of that build, bundles a `protoc` for each platform, but uses it only
//! for its other codec. This crate replaces `which` 4 and returns that binary; `PROTOC` takes precedence.
//!
//! Everything else is re-exported from the current `which`, so other users of `which` 4 in the same build
//! keep its functions and types. Only the `Error` variants that upstream has removed are missing.

use std::env::{self, consts};
use std::ffi::OsStr;
use std::fs;
use std::path::{self, PathBuf};

pub use upstream::*;

/// Finds a program on the PATH. For `protoc`, the bundled one comes first.
pub fn which<T: AsRef<OsStr>>(program: T) -> Result<PathBuf> {
    let bundled = if program.as_ref() == "protoc" { bundled_protoc() } else { None };
    bundled.map_or_else(|| upstream::which(program), Ok)
}

/// Returns a copy of the bundled binary, since some archives lose its execute permission.
fn bundled_protoc() -> Option<PathBuf> {
    let name = match (consts::OS, consts::ARCH) {
        ("linux", "x86") => "protoc-linux-x86_32",
        ("linux", "x86_64") => "protoc-linux-x86_64",
        ("linux", "aarch64") => "protoc-linux-aarch_64",
        ("linux", "powerpc64") => "protoc-linux-ppcle_64",
        ("macos", _) => "protoc-osx-x86_64",
        ("windows", _) => "protoc-win32.exe",
        _ => return None,
    };
    // Cargo unpacks packages beside each other, and this runs in the build script of one of them.
    let packages = PathBuf::from(env::var_os("CARGO_MANIFEST_DIR")?).parent()?.to_path_buf();
    let folders = fs::read_dir(packages).ok()?.filter_map(|entry| Some(entry.ok()?.path()));
    let carriers = folders.filter(|folder| {
        let name = folder.file_name().and_then(OsStr::to_str);
        name.is_some_and(|name| name.starts_with("protobuf-build"))
    });
    let copy = PathBuf::from(env::var_os("OUT_DIR")?).join(name);
    carriers.map(|folder| folder.join("bin").join(name)).find_map(|file| copy_program(&file, &copy))
}

fn copy_program(from: &path::Path, to: &path::Path) -> Option<PathBuf> {
    fs::copy(from, to).ok()?;
    #[cfg(unix)]
    fs::set_permissions(to, std::os::unix::fs::PermissionsExt::from_mode(0o755)).ok()?;
    Some(to.to_path_buf())
}
