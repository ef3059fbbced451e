//! The ordered product builds without the contrib crates, which only the facade and the command name.

use std::process::Command;

const CONTRIB: [&str; 5] = [
    "raftlens-backends",
    "raftlens-logs",
    "raftlens-metrics",
    "raftlens-services",
    "raftlens-vendors",
];

/// Returns the names of the packages in a dependency tree.
fn packages(arguments: &[&str]) -> Vec<String> {
    let output = Command::new(env!("CARGO"))
        .args(["tree", "--locked", "--offline", "--edges=normal", "--prefix=none"])
        .args(arguments)
        .output()
        .unwrap();
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));

    let tree = String::from_utf8(output.stdout).unwrap();
    tree.split('\n').filter_map(|line| Some(line.split_once(' ')?.0.to_owned())).collect()
}

#[test]
#[ignore = "medium: slow without optimization"]
fn the_demo_builds_no_contrib_crate_medium_test() {
    assert!(
        include_str!("../../../.cargo/config.toml").contains("run --no-default-features -- demo")
    );

    let demo = packages(&["--package=raftlens", "--no-default-features"]);
    let whole = packages(&["--package=raftlens"]);
    for name in CONTRIB.map(str::to_owned) {
        assert!(!demo.contains(&name) && whole.contains(&name), "{name}");
    }
}

#[test]
#[ignore = "medium: slow without optimization"]
fn only_the_facade_and_the_command_name_a_contrib_crate_medium_test() {
    for name in CONTRIB {
        for user in packages(&["--invert", name, "--depth=1"]) {
            let is_allowed =
                CONTRIB.contains(&&*user) || ["raftlens", "raftlens-tracer"].contains(&&*user);
            assert!(is_allowed, "{user} depends on {name}");
        }
    }
}
