//! Each script in `scenarios/` is a snapshot: it must reproduce its recorded output.

use std::path::absolute;
use std::{env, fs};

use expect_test::expect_file;
use raftlens_core::Rule;
use raftlens_core::sim::script::{Mistake, play, play_with};
use raftlens_core::sim::{Invariant, SimError};

use crate::rules::scripts::{Without, folder, scripts, without};

#[test]
fn every_scenario_plays_as_it_is_written() {
    let only = env::var("SCENARIO").unwrap_or_default();
    for (name, path, text) in scripts().into_iter().filter(|(name, ..)| name.contains(&only)) {
        let played = play(&text, &[]).unwrap_or_else(|error| panic!("{name}: {error}"));
        expect_file![absolute(path).expect("a path")].assert_eq(&played.text);
    }
}

#[test]
fn every_scenario_says_what_it_shows_and_ends_with_a_verdict() {
    let scripts = scripts();
    assert!(!scripts.is_empty());
    for (name, _, text) in scripts {
        assert!(text.starts_with("# "), "{name} begins with what it shows");
        let mut commands = text.lines().filter(|line| {
            let line = line.trim();
            !line.is_empty() && !line.starts_with('#') && !line.starts_with("->")
        });
        assert_eq!(commands.next_back(), Some("check"), "{name} ends with a verdict");
        let is_sound = text.trim_end().ends_with("-> sound");
        assert!(is_sound || text.contains("# Open gap"), "{name} is sound, or says why not");
    }
}

/// The number of output lines that contain `words`.
fn count_outputs(text: &str, words: &str) -> usize {
    let arrows = text.lines().filter(|line| line.trim().starts_with("->"));
    arrows.filter(|line| line.contains(words)).count()
}

#[test]
#[ignore = "medium: slow without optimization"]
fn every_scenario_shows_what_it_says_of_a_missing_rule_medium_test() {
    let mut shown = Vec::new();
    for (name, _, text) in scripts() {
        for Without { rules, words } in without(&text) {
            let played = play_with(&text, &[], |config| {
                config.rules = rules.iter().fold(config.rules, |on, rule| on.without(*rule));
            })
            .expect("a script");
            let (with, without) = (count_outputs(&text, words), count_outputs(&played.text, words));
            assert!(without > with, "{name}, without {rules:?}:\n{}", played.text);
            shown.extend(rules);
        }
    }
    shown.sort_unstable();
    shown.dedup();
    assert!(shown.len() >= 25, "{shown:?}");
}

/// The rows of the table in `README.md`.
fn rows(readme: &str) -> Vec<(String, String)> {
    let rows = readme.lines().filter_map(|line| line.strip_prefix("| "));
    let cells = rows.map(|row| row.split(" | ").map(str::trim).collect::<Vec<_>>());
    let numbered = cells.filter(|cells| cells[0].parse::<u32>().is_ok());
    numbered
        .map(|cells| {
            let name = cells[1].trim_matches('`');
            let file = cells[2].split(['[', ']']).nth(1).expect("a link");
            (file.to_owned(), format!("TiKV {}, {name}", cells[0]))
        })
        .collect()
}

#[test]
fn the_table_names_every_scenario_of_tikv_that_a_script_answers() {
    let readme = fs::read_to_string(folder().join("README.md")).expect("the table");
    let mut written = rows(&readme);
    let mut found = Vec::new();
    for (name, _, text) in scripts() {
        let after = text.split("TiKV ").nth(1).unwrap_or_default();
        let answers: String = after.chars().take_while(|c| !".\n".contains(*c)).collect();
        if answers.starts_with(|first: char| first.is_ascii_digit()) {
            let short = answers.split(", ").take(2).collect::<Vec<_>>().join(", ");
            found.push((name, format!("TiKV {short}")));
        }
    }
    written.sort();
    found.sort();
    assert_eq!(written, found);
}

#[test]
fn a_script_plays_the_same_twice_and_without_its_arrows() {
    for (name, _, text) in scripts().into_iter().take(5) {
        let bare: String = text
            .lines()
            .filter(|line| !line.trim().starts_with("->"))
            .map(|line| format!("{line}\n"))
            .collect();
        let (once, again) = (play(&text, &[]).unwrap(), play(&bare, &[]).unwrap());
        assert_eq!(once.text, again.text, "{name}");
        let hash = |world: Option<raftlens_core::sim::World>| world.map(|world| world.trace_hash());
        assert_eq!(hash(once.world), hash(again.world), "{name}");
    }
}

#[test]
fn a_script_shows_what_a_missing_rule_does() {
    let script = "world\nelect n1\nwrite n1 k v1\nrun 25ms\npause apply n3\nwrite n1 k v2\n\
                  read n3 k replica\ncheck\n";
    let kept = play(script, &[]).expect("a script");
    assert!(kept.text.ends_with("read n3 k replica\n  -> no answer yet\ncheck\n  -> sound\n"));
    assert_eq!(kept.violations, []);

    let broken = play(script, &[Rule::T6]).expect("a script");
    assert!(broken.text.contains("-> v1, by replica_lease"), "{}", broken.text);
    assert!(broken.text.contains("-> not linearizable"), "{}", broken.text);
    assert_eq!(broken.violations[0].invariant, Invariant::Linearizability);
    let own = play(&script.replace("world\n", "world rules-off=T6\n"), &[]).expect("a script");
    assert_eq!(own.violations, broken.violations);
}

#[test]
fn errors_name_the_line_and_the_alternatives() {
    let rows = [
        ("elect n1", "line 1, `elect n1`: the first command must be `world`"),
        ("world\nworld", "line 2, `world`: a script has only one `world` line"),
        ("world\n\n  shout n1", "line 3, `shout n1`: unknown command \"shout\"; expected world"),
        ("world\nelect n4", "line 2, `elect n4`: there is no node n4: the world has n1 to n3"),
        ("world\nhold MsgApp *", "did you mean \"MsgAppend\"?"),
        ("world\npartition n3", "did you mean \"isolate\"?"),
        ("world\nstall n1 disk 40ms", "(example: `stall disk n1 40ms`)"),
        ("wrold", "did you mean \"world\"?"),
        (
            "world\rread n1 k replcia",
            "line 2, `read n1 k replcia`: unknown read type \"replcia\"; did you mean \"replica\"?",
        ),
        ("world\nrepeat 1ms for 1s wrte n1 k", "did you mean \"write\"?"),
        ("world\nrepeat 1ms for 1s # of what?", "the request is missing; expected read or write"),
        ("world\nload: repeat 1ms for 1s read n1 k\nwait laod", "did you mean \"load\"?"),
        ("world\nrun 2h", "\"2h\" is not a duration"),
        ("world\nrun 10000000s", "\"10000000 s\" is not within the limit"),
        ("world\nat 80000s\nrun until n1 leads 7000s", "line 3"),
        ("world\nrepeat 100ns for 101ms read n1 k", "\"1010000 requests\" is not within"),
        ("world\nrun 1.5", "1.5 has no unit"),
        (
            "world\nrepeat 1ms for 600s read n1 k\nb: repeat 1ms for 401s write n1 k",
            "line 3, `b: repeat 1ms for 401s write n1 k`: \"1001000 requests\" is not within the limit",
        ),
        ("world\nelect 1", "\"1\" is not a node, such as n1"),
        ("world\nelect", "expected a node"),
        ("world\nelect n1 soon", "unexpected argument \"soon\""),
        ("world\nrun 25", "25 has no unit: is it 25ms, 25us or 25s?"),
        ("world\nwrite n1 k v1 900", "900 has no unit"),
        ("world\nrun soon", "unknown argument \"soon\"; expected to or until"),
        ("world\nelect n1 r9", "there is no region r9: the world has had only r1"),
        ("world split=m\nhold * of=r3 *", "there is no region r3: the world has had r1 to r2"),
        ("world\nwrite n1 k v1\nwrite n1 k v1", "v1 was written to k before: give each write"),
        ("world\ncrash n2\na: read n2 k stop", "n2 is down: `restart n2` first"),
        (
            "world\nhold Heartbeat *",
            "unknown message type \"Heartbeat\"; did you mean \"MsgHeartbeat\"?",
        ),
        ("world\nhold MsgAppend n1", "\"n1\" is not a link, such as n1->n2"),
        ("world rules-off=L99", "there is no rule \"L99\""),
        ("world colour=red", "unknown option \"colour\"; expected seed, voters"),
        ("world voters=0", "voters is 0, but it must be from 1 to 9"),
        ("world lease=95ms", "unsafe lease"),
        ("world tikv hibernate=2", "`hibernate` is 2, but it must be more than `heartbeat`"),
        ("world tikv deadline=100ms", "deadline is 100ms, but it must be from one `tick`"),
        ("world\nresult late", "unknown label \"late\"; no earlier line defines one"),
        ("world\nlate: heal", "`heal` cannot have a label"),
        ("world\na: read n1 k\na: read n1 k", "line 3, `a: read n1 k`: \"a\" is the label of"),
        ("world\nclock n1 rate fast", "\"fast\" is not a rate, such as -20%"),
        ("world\npause mind n1", "unknown part of a node \"mind\"; expected raft, apply, reader"),
        ("world\nisolate n1\nelect n1", "n1 was not elected: region 1: not the leader"),
    ];
    for (script, words) in rows {
        let error = play(script, &[]).expect_err(script);
        assert!(error.to_string().contains(words), "{script}: {error}");
    }
    let error = play("world lease=95ms", &[]).expect_err("unsafe");
    assert!(matches!(*error.why, Mistake::World(SimError::Config(_))), "{error:?}");
    assert!(play("world lease=95ms unchecked", &[]).is_ok());
}
