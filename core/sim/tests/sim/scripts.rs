//! Each script in `scenarios/` is a snapshot: it must reproduce its recorded output.

use std::path::absolute;
use std::{env, fs};

use expect_test::{expect, expect_file};
use raftlens_core::Rule;
use raftlens_store_sim::script::{Mistake, play, play_with};
use raftlens_store_sim::{Invariant, SimError};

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
        let hash = |world: Option<raftlens_store_sim::World>| world.map(|world| world.trace_hash());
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
        ("elect n1", expect!["line 1, `elect n1`: the first command must be `world`"]),
        ("world\nworld", expect!["line 2, `world`: a script has only one `world` line"]),
        (
            "world\n\n  shout n1",
            expect![[
                r#"line 3, `shout n1`: unknown command "shout"; expected world, elect, campaign, transfer, write, read, go-on, repeat, batch, wait, result, split, merge, flashback, remember, put, remove, change, run, at, mark, hold, release, drop, cut, mend, isolate, heal, slow, lose, network, pause, resume, crash, restart, downgrade, stall, disk, clock, burden, reseed, settle, show, count, check, begin or say"#
            ]],
        ),
        (
            "world\nelect n4",
            expect!["line 2, `elect n4`: there is no node n4: the world has n1 to n3"],
        ),
        (
            "world\nhold MsgApp *",
            expect![[
                r#"line 2, `hold MsgApp *`: unknown message type "MsgApp"; did you mean "MsgAppend"?"#
            ]],
        ),
        (
            "world\npartition n3",
            expect![[
                r#"line 2, `partition n3`: unknown command "partition"; did you mean "isolate"?"#
            ]],
        ),
        (
            "world\nstall n1 disk 40ms",
            expect![[
                r#"line 2, `stall n1 disk 40ms`: unknown part of a node "n1"; expected disk or apply (example: `stall disk n1 40ms`)"#
            ]],
        ),
        ("wrold", expect![[r#"line 1, `wrold`: unknown command "wrold"; did you mean "world"?"#]]),
        (
            "world\rread n1 k replcia",
            expect![[
                r#"line 2, `read n1 k replcia`: unknown read type "replcia"; did you mean "replica"? (example: `read n3 k replica`)"#
            ]],
        ),
        (
            "world\nrepeat 1ms for 1s wrte n1 k",
            expect![[
                r#"line 2, `repeat 1ms for 1s wrte n1 k`: unknown request "wrte"; did you mean "write"? (example: `repeat 10ms for 1s read n1 k`)"#
            ]],
        ),
        (
            "world\nrepeat 1ms for 1s # of what?",
            expect![
                "line 2, `repeat 1ms for 1s # of what?`: the request is missing; expected read or write (example: `repeat 10ms for 1s read n1 k`)"
            ],
        ),
        (
            "world\nload: repeat 1ms for 1s read n1 k\nwait laod",
            expect![[r#"line 3, `wait laod`: unknown label "laod"; did you mean "load"?"#]],
        ),
        (
            "world\nrun 2h",
            expect![[
                r#"line 2, `run 2h`: "2h" is not a duration, such as 25ms or 1.5s; the units are m, s, ms, us and ns"#
            ]],
        ),
        (
            "world\nrun 10000000s",
            expect![[
                r#"line 2, `run 10000000s`: "10000000 s" is not within the limit of 86,400 s of simulated time in a script; use shorter durations"#
            ]],
        ),
        (
            "world\nat 80000s\nrun until n1 leads 7000s",
            expect![[
                r#"line 3, `run until n1 leads 7000s`: "87000 s" is not within the limit of 86,400 s of simulated time in a script; use shorter durations"#
            ]],
        ),
        (
            "world\nrepeat 100ns for 101ms read n1 k",
            expect![[
                r#"line 2, `repeat 100ns for 101ms read n1 k`: "1010000 requests" is not within the limit of 1,000,000 repeated requests in a script; use a longer interval or a shorter duration (example: `repeat 10ms for 1s read n1 k`)"#
            ]],
        ),
        (
            "world\nrun 1.5",
            expect!["line 2, `run 1.5`: 1.5 has no unit: is it 1.5ms, 1.5us or 1.5s?"],
        ),
        (
            "world\nrepeat 1ms for 600s read n1 k\nb: repeat 1ms for 401s write n1 k",
            expect![[
                r#"line 3, `b: repeat 1ms for 401s write n1 k`: "1001000 requests" is not within the limit of 1,000,000 repeated requests in a script; use a longer interval or a shorter duration (example: `repeat 10ms for 1s read n1 k`)"#
            ]],
        ),
        ("world\nelect 1", expect![[r#"line 2, `elect 1`: "1" is not a node, such as n1"#]]),
        ("world\nelect", expect!["line 2, `elect`: expected a node"]),
        (
            "world\nelect n1 soon",
            expect![[r#"line 2, `elect n1 soon`: unexpected argument "soon""#]],
        ),
        ("world\nrun 25", expect!["line 2, `run 25`: 25 has no unit: is it 25ms, 25us or 25s?"]),
        (
            "world\nwrite n1 k v1 900",
            expect!["line 2, `write n1 k v1 900`: 900 has no unit: is it 900ms, 900us or 900s?"],
        ),
        (
            "world\nrun soon",
            expect![[r#"line 2, `run soon`: unknown argument "soon"; expected to or until"#]],
        ),
        (
            "world\nelect n1 r9",
            expect!["line 2, `elect n1 r9`: there is no region r9: the world has had only r1"],
        ),
        (
            "world split=m\nhold * of=r3 *",
            expect!["line 2, `hold * of=r3 *`: there is no region r3: the world has had r1 to r2"],
        ),
        (
            "world\nwrite n1 k v1\nwrite n1 k v1",
            expect![
                "line 3, `write n1 k v1`: v1 was written to k before: give each write its own value, so that the check can tell which write a read saw"
            ],
        ),
        (
            "world\ncrash n2\na: read n2 k stop",
            expect!["line 3, `a: read n2 k stop`: n2 is down: `restart n2` first"],
        ),
        (
            "world\nhold Heartbeat *",
            expect![[
                r#"line 2, `hold Heartbeat *`: unknown message type "Heartbeat"; did you mean "MsgHeartbeat"?"#
            ]],
        ),
        (
            "world\nhold MsgAppend n1",
            expect![[
                r#"line 2, `hold MsgAppend n1`: "n1" is not a link, such as n1->n2 or n1<->n2,n3, without spaces (example: `hold MsgAppend n1->n2`)"#
            ]],
        ),
        (
            "world rules-off=L99",
            expect![[
                r#"line 1, `world rules-off=L99`: there is no rule "L99" that can be disabled; choose one of L1, L2, L4, L5a, L5b, L6, L7, L8, L12, L13, L14, L15, L16, T1, T2, T3a, T4, T5, T6, T9, T11, T12, T16, B1, B2, B5, S2a, S2b, S3, P4, P5, P13, L10, L11, P3, S1, S4, T15, S5, M1, M2, M3, M4, M6, M7, M8, F1, F2, F3, F4, P2, R1, R2, R3, X1, T17, L18, L19, L20, M9, M10, B6, P14, W1, W2, W3, W4, W5"#
            ]],
        ),
        (
            "world colour=red",
            expect![[
                r#"line 1, `world colour=red`: unknown option "colour"; expected seed, voters, learners, spares, clients, log-gc, log-max, split, consistency, hibernate, lease, tick, drift, heartbeat, election, renew-by-tick, renew-advance, retry, log-gap, deadline, rules-off, pool, queue, backoff, advance-ts, store-io-pool-size, raft-bcast-commit, busy-threshold, config, regions, zones, zone-latency or zone-jitter"#
            ]],
        ),
        (
            "world voters=0",
            expect!["line 1, `world voters=0`: voters is 0, but it must be from 1 to 9"],
        ),
        (
            "world lease=95ms",
            expect![
                "line 1, `world lease=95ms`: unsafe lease: `lease` 95ms * (1 + drift 0.02) = 96.9ms exceeds (`election` 10 - 1) * `tick` 10ms * (1 - drift) = 88.2ms; shorten the lease or lengthen the election timeout"
            ],
        ),
        (
            "world tikv hibernate=2",
            expect![
                "line 1, `world tikv hibernate=2`: `hibernate` is 2, but it must be more than `heartbeat` and at most 1000000, or none"
            ],
        ),
        (
            "world tikv deadline=100ms",
            expect![
                "line 1, `world tikv deadline=100ms`: deadline is 100ms, but it must be from one `tick`, the interval at which it is checked, to a week"
            ],
        ),
        (
            "world\nresult late",
            expect![[
                r#"line 2, `result late`: unknown label "late"; no earlier line defines one"#
            ]],
        ),
        (
            "world\nlate: heal",
            expect![
                "line 2, `late: heal`: `heal` cannot have a label, because it has no result to wait for; remove the label"
            ],
        ),
        (
            "world\na: read n1 k\na: read n1 k",
            expect![[
                r#"line 3, `a: read n1 k`: "a" is the label of an earlier line; choose another label"#
            ]],
        ),
        (
            "world\nclock n1 rate fast",
            expect![[
                r#"line 2, `clock n1 rate fast`: "fast" is not a rate, such as -20% (example: `clock n1 rate -20%`)"#
            ]],
        ),
        (
            "world\npause mind n1",
            expect![[
                r#"line 2, `pause mind n1`: unknown part of a node "mind"; expected raft, apply, reader, reading or all (example: `pause apply n3`)"#
            ]],
        ),
        (
            "world\nisolate n1\nelect n1",
            expect![
                "line 3, `elect n1`: n1 was not elected: region 1: not the leader; none is known; it needs a majority that hears no leader, so try `transfer n1`"
            ],
        ),
    ];
    for (script, expected) in rows {
        let error = play(script, &[]).expect_err(script);
        expected.assert_eq(&error.to_string());
    }
    let error = play("world lease=95ms", &[]).expect_err("unsafe");
    assert!(matches!(*error.why, Mistake::World(SimError::Config(_))), "{error:?}");
    assert!(play("world lease=95ms unchecked", &[]).is_ok());
}
