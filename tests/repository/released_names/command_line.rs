//! Every released subcommand, flag and flag value is still accepted, visible or hidden.

use std::process::Command;

/// One line per subcommand, taken from the `--help` of commit e835da15. `--flag` takes no value,
/// `--flag=` takes any, and `--flag=a|b` takes at least the listed ones.
const RELEASED: &str = include_str!("command_line.txt");

/// Parses the arguments without running the subcommand: parsing stops at `--help`, and fails
/// earlier if an argument is invalid.
fn parse(subcommand: &str, arguments: &[&str]) -> Result<(), String> {
    let mut command = Command::new(env!("CARGO_BIN_EXE_raftlens"));
    command.args(subcommand.split(' ').skip(1)).args(arguments).arg("--help");
    let output = command.output().unwrap();
    if output.status.success() {
        return Ok(());
    }
    let error = String::from_utf8_lossy(&output.stderr);
    Err(format!("{subcommand} {}: {}", arguments.join(" "), error.lines().next().unwrap_or("")))
}

fn check(subcommand: &str, flag: &str) -> Result<(), String> {
    match flag.split_once('=') {
        None => parse(subcommand, &[flag]),
        // Only a known flag that takes a value gets as far as rejecting the value.
        Some((name, "")) => parse(subcommand, &[&format!("{name}=1")])
            .or_else(|error| if error.contains("invalid value") { Ok(()) } else { Err(error) }),
        Some((name, values)) => {
            values.split('|').try_for_each(|value| parse(subcommand, &[&format!("{name}={value}")]))
        }
    }
}

#[test]
fn released_subcommands_and_flags_are_accepted() {
    let mut errors = Vec::new();
    for line in RELEASED.lines() {
        let (subcommand, flags) = line.split_once(':').unwrap();
        errors.extend(parse(subcommand, &[]).err());
        errors.extend(flags.split_whitespace().filter_map(|flag| check(subcommand, flag).err()));
    }
    assert!(errors.is_empty(), "no longer accepted:\n{}", errors.join("\n"));
}

#[test]
fn unknown_subcommands_flags_and_values_are_detected() {
    assert!(parse("raftlens no-such-subcommand", &[]).is_err());
    for flag in ["--no-such-flag", "--no-such-flag=", "--json=", "--output"] {
        assert!(check("raftlens convert", flag).is_err(), "{flag}");
    }
    assert!(check("raftlens draw", "--format=no-such-format").is_err());
}
