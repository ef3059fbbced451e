//! The operating systems whose build can be selected, and the `cfg` options that they decide.

use serde::{Deserialize, Serialize};

/// An operating system, as in `cfg(target_os = "linux")`.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Hash, Deserialize, Serialize)]
#[serde(rename_all = "lowercase")]
#[non_exhaustive]
pub enum TargetOs {
    /// Linux.
    Linux,
    /// macOS.
    Macos,
    /// Windows.
    Windows,
}

impl TargetOs {
    /// Returns the system with this value of `target_os`.
    pub fn from_name(name: &str) -> Option<TargetOs> {
        match name {
            "linux" => Some(TargetOs::Linux),
            "macos" => Some(TargetOs::Macos),
            "windows" => Some(TargetOs::Windows),
            _ => None,
        }
    }

    /// Evaluates `cfg(option)` or `cfg(option = "value")`; `None` if the system does not decide it.
    pub(super) fn evaluate(self, option: &str, value: Option<&str>) -> Option<bool> {
        let family = if self == TargetOs::Windows { "windows" } else { "unix" };
        match (option, value) {
            ("unix" | "windows", None) => Some(option == family),
            ("target_family", Some(value)) => Some(value == family),
            ("target_os", Some(value)) => Some(TargetOs::from_name(value) == Some(self)),
            ("target_vendor", Some("apple")) => Some(self == TargetOs::Macos),
            _ => None,
        }
    }
}
