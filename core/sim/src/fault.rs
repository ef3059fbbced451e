//! The faults that random search injects, with their command-line names.

use std::fmt;
use std::str::FromStr;

macro_rules! faults {
    ($($(#[$doc:meta])* $variant:ident = $name:literal,)*) => {
        /// A kind of fault.
        #[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum Fault {
            $($(#[$doc])* $variant,)*
        }

        impl Fault {
            /// All kinds, including those outside the safety assumptions.
            pub const EVERY: &[Fault] = &[$(Fault::$variant,)*];

            /// The command-line name.
            pub fn as_str(self) -> &'static str {
                match self {
                    $(Fault::$variant => $name,)*
                }
            }
        }
    };
}

faults! {
    /// A network partition into two groups.
    Partition = "partition",
    /// An asymmetric partition: one node's messages to another node, or to all, are lost.
    OneWayCut = "one-way-cut",
    /// A fraction of all messages is lost.
    Drop = "drop",
    /// A fraction of all messages is delivered twice in a row.
    Duplicate = "duplicate",
    /// High latency on some links, or messages held by link, type or region.
    Delay = "delay",
    /// A node's Raft thread pauses while its readers continue.
    PauseRaft = "pause-raft",
    /// A node's apply worker pauses.
    PauseApply = "pause-apply",
    /// A node's reader threads pause between reads or in the middle of one.
    PauseReader = "pause-reader",
    /// A node's clock drifts at one extreme of the allowed range.
    ClockRate = "clock-rate",
    /// A node loses power and its unsynced writes, and restarts.
    CrashRestart = "crash-restart",
    /// A node's fsyncs are slow.
    DiskStall = "disk-stall",
    /// A node's disk becomes nearly full, or so full that writes fail and the store stops.
    DiskFull = "disk-full",
    /// A leader transfer or a campaign.
    TransferLeader = "transfer-leader",
    /// All clients go idle, so that regions hibernate.
    Lull = "lull",
    /// A region split.
    Split = "split",
    /// A region merge.
    Merge = "merge",
    /// One or two peers are added, removed, promoted or demoted.
    ChangePeers = "change-peers",
    /// Message reordering. Not part of `all`: with `duplicate` it opens gap H9.
    Reorder = "reorder",
    /// A node's clock steps backwards. Not part of `all`: monotonic clocks do not (rule L4).
    ClockStep = "clock-step",
    /// A node's clock stops. Not part of `all`: no lease is safe then (gap H4).
    ClockFreeze = "clock-freeze",
}

impl Fault {
    /// Whether the read path guarantees safety under this fault, making it part of `all`.
    pub fn is_within_assumptions(self) -> bool {
        !matches!(self, Fault::Reorder | Fault::ClockStep | Fault::ClockFreeze)
    }

    /// The relative probability of this fault. Most rules concern a leader that is partitioned or
    /// lags, or a transfer; hibernation and stopped stores exercise few.
    pub(super) fn weight(self) -> u32 {
        match self {
            Fault::Delay | Fault::TransferLeader => 8,
            Fault::Partition | Fault::PauseApply => 6,
            Fault::Merge => 3,
            Fault::Lull | Fault::DiskFull => 1,
            _ => 2,
        }
    }

    /// The faults in `all`.
    pub fn all() -> Vec<Fault> {
        Fault::EVERY.iter().copied().filter(|fault| fault.is_within_assumptions()).collect()
    }

    /// Parses `all`, `none` or a comma-separated list of names, which may include `all`.
    ///
    /// # Errors
    /// [`UnknownFault`] for an unknown name.
    pub fn parse_list(list: &str) -> Result<Vec<Fault>, UnknownFault> {
        let mut faults = Vec::new();
        for name in list.split(',').map(str::trim) {
            match name {
                "none" => {}
                "all" => faults.extend(Fault::all()),
                name => faults.push(name.parse()?),
            }
        }
        faults.sort_unstable();
        faults.dedup();
        Ok(faults)
    }
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The error for an unknown fault name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("unknown fault \"{name}\"; use all, none, or one of {}", known())]
pub struct UnknownFault {
    /// The given name.
    pub name: String,
}

fn known() -> String {
    let names: Vec<_> = Fault::EVERY.iter().map(|fault| fault.as_str()).collect();
    names.join(", ")
}

impl FromStr for Fault {
    type Err = UnknownFault;

    fn from_str(name: &str) -> Result<Fault, UnknownFault> {
        let found = Fault::EVERY.iter().copied().find(|fault| fault.as_str() == name);
        found.ok_or_else(|| UnknownFault { name: name.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lists_of_names_are_read() {
        let rows: [(&str, &[Fault]); 4] = [
            ("none", &[]),
            ("drop", &[Fault::Drop]),
            (" delay , partition,drop,drop", &[Fault::Partition, Fault::Drop, Fault::Delay]),
            ("reorder,none", &[Fault::Reorder]),
        ];
        for (list, faults) in rows {
            assert_eq!(Fault::parse_list(list).as_deref(), Ok(faults), "{list}");
        }
        let all = Fault::parse_list("all").unwrap();
        assert!(all.contains(&Fault::CrashRestart) && !all.contains(&Fault::Reorder));
        assert_eq!(Fault::parse_list("all,reorder").unwrap().len(), all.len() + 1);
    }

    #[test]
    fn an_unknown_name_is_refused_with_the_known_ones() {
        for list in ["", "drop,,delay", "partitions", "all,x"] {
            assert!(Fault::parse_list(list).is_err(), "{list:?}");
        }
        let text = Fault::parse_list("drop,wind").unwrap_err().to_string();
        assert!(text.contains("\"wind\"") && text.contains("pause-reader"), "{text}");
    }
}
