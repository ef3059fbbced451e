//! Reads the first finding back from every output of the CLI, and compares each direction that any names with the
//! script.
//!
//! `RAFTLENS_ORACLE_BINARY` tests another build.

use std::collections::BTreeSet;
use std::ops::Range;
use std::path::Path;
use std::process::Command;

use raftlens_analysis::internal::results::wait_label;
use raftlens_tracer::format::{self, Format};
use raftlens_tracer::model::WaitState;
use roxmltree::Document;
use serde_json::Value;

use crate::link_faults::{Direction, LinkScript};
use crate::map_svg::rows;
use crate::run::record;

/// The first statement of an output that differs from the JSON or from the script.
type Checked = Result<(), String>;

/// Maximum length of a headline, in characters.
const MAX_HEADLINE: usize = 80;

fn require(holds: bool, problem: impl FnOnce() -> String) -> Checked {
    if holds { Ok(()) } else { Err(problem()) }
}

fn raftlens(directory: &Path, arguments: &str) -> String {
    let binary = std::env::var("RAFTLENS_ORACLE_BINARY")
        .unwrap_or(env!("CARGO_BIN_EXE_raftlens").to_owned());
    let output =
        Command::new(binary).args(arguments.split(' ')).current_dir(directory).output().unwrap();
    assert!(output.status.success(), "{arguments}: {}", String::from_utf8_lossy(&output.stderr));
    String::from_utf8(output.stdout).unwrap()
}

fn written(directory: &Path, arguments: &str, file: &str) -> String {
    raftlens(directory, &format!("{arguments} -o {file}"));
    std::fs::read_to_string(directory.join(file)).unwrap()
}

/// Returns a text in one line, with the arrows of the report.
fn flat(text: &str) -> String {
    Vec::from_iter(text.split_whitespace()).join(" ").replace('→', "->").replace('↔', "<->")
}

fn visible(node: roxmltree::Node<'_, '_>) -> String {
    let texts = node.descendants().filter(|it| it.has_tag_name("text")).filter_map(|it| it.text());
    flat(&Vec::from_iter(texts).join(" "))
}

fn directions(places: &Value) -> BTreeSet<Direction> {
    let ids = |place: &Value| {
        place["ends"][0]["store_id"].as_u64().zip(place["ends"][1]["store_id"].as_u64())
    };
    places.as_array().unwrap().iter().filter_map(ids).collect()
}

/// Returns the directions of the arrows in a text.
fn arrows(text: &str) -> BTreeSet<Direction> {
    let words = Vec::from_iter(text.split([' ', ',']));
    let mut found = BTreeSet::new();
    for window in
        words.windows(4).filter(|window| window[1].ends_with("->") && window[2] == "store")
    {
        let (Ok(from), Ok(to)) = (window[0].parse(), window[3].parse()) else { continue };
        found.insert((from, to));
        found.extend((window[1] == "<->").then_some((to, from)));
    }
    found
}

/// Each named link has a fault, and a single direction is one that has it.
fn check_directions(named: &BTreeSet<Direction>, script: &LinkScript, output: &str) -> Checked {
    for &(from, to) in named {
        let is_undirected = named.contains(&(to, from)) && script.faulty.contains(&(to, from));
        require(script.faulty.contains(&(from, to)) || is_undirected, || {
            format!("{output} blames the healthy direction {from} -> {to}")
        })?;
    }
    Ok(())
}

/// A finding as its JSON has it.
struct Account<'a> {
    json: &'a Value,
    headline: &'a str,
    directions: BTreeSet<Direction>,
    requests: u64,
    reads: u64,
    period: String,
}

impl<'a> Account<'a> {
    fn new(json: &'a Value) -> Account<'a> {
        let counts = json["evidence"][0].as_str().unwrap();
        let reads = counts.split_once(" read").and_then(|(number, _)| number.parse().ok());

        let windows = json["windows_ns"].as_array().unwrap();
        let [start, end] = [&windows[0]["start"], &windows[windows.len() - 1]["end"]]
            .map(|ns| ns.as_u64().unwrap());
        let time = |ns: u64| match end - start {
            ..10_000_000_000 => {
                format!("00:00:{:02}.{:03}", ns / 1_000_000_000, ns / 1_000_000 % 1_000)
            }
            _ => format!("00:00:{:02}", ns / 1_000_000_000),
        };
        let period = if time(start) == time(end) {
            time(start)
        } else {
            format!("{}-{}", time(start), time(end))
        };

        Account {
            json,
            headline: json["headline"].as_str().unwrap(),
            directions: directions(&json["at_fault"]),
            requests: json["affected"].as_u64().unwrap(),
            reads: reads.unwrap_or(0),
            period: period + " UTC",
        }
    }

    /// Returns the stores of each place at fault, with both directions of a link as one.
    fn places(&self) -> BTreeSet<BTreeSet<u64>> {
        let names =
            self.json["at_fault"].as_array().unwrap().iter().map(|it| it["name"].as_str().unwrap());
        names.map(numbers).collect()
    }

    fn check_json(&self, script: &LinkScript) -> Checked {
        let headline = self.headline;
        require(headline.chars().count() <= MAX_HEADLINE && !headline.contains(';'), || {
            format!("the headline is no short clause: {headline}")
        })?;
        check_directions(&self.directions, script, "the JSON")?;
        check_directions(&arrows(headline), script, "the headline")?;

        // The sentence on a lost ReadIndex names its follower, and the direction of that one message.
        if self.json["label"] == "read_index_late" {
            return Ok(());
        }
        let named = numbers(headline);
        require(self.places().iter().all(|place| place.is_subset(&named)), || {
            format!("the headline lacks a place at fault: {headline}")
        })?;

        for &(from, to) in script.faulty.iter().filter(|_| script.is_uniform) {
            let is_one_sided =
                self.directions.contains(&(to, from)) && !self.directions.contains(&(from, to));
            let is_awaited = self.json["awaited"]
                .as_array()
                .into_iter()
                .flatten()
                .any(|it| it["store_id"] == to);
            require(!(is_one_sided || is_awaited && script.is_delay), || {
                format!("{from} -> {to} has the same fault, and is not blamed: {headline}")
            })?;
        }
        Ok(())
    }

    /// An output has the headline and the period.
    fn check_words(&self, output: &str, text: &str) -> Checked {
        for words in [self.headline, &self.period] {
            require(text.contains(words), || format!("{output} lacks {words:?}: {text}"))?;
        }
        Ok(())
    }

    fn check_text(&self, report: &str) -> Checked {
        let block = flat(report.split_once("cause[").map_or(report, |(_, block)| block));
        self.check_words("the text", &block)?;
        require(block.contains(self.json["evidence"][0].as_str().unwrap()), || {
            format!("the text has other counts: {block}")
        })
    }

    fn check_map(&self, svg: &str) -> Checked {
        let text = visible(Document::parse(svg).unwrap().root());
        self.check_words("the map", &text)?;
        if self.reads == 0 {
            return Ok(());
        }

        let noun = if self.reads == 1 { "read" } else { "reads" };
        require(text.contains(&format!("the {} {noun} of this finding", self.reads)), || {
            format!("the map has other reads: {text}")
        })?;
        require(arrows(&text).is_subset(&self.directions), || {
            format!("the map has other arrows: {text}")
        })?;

        let document = Document::parse(svg).unwrap();
        let notes =
            document.descendants().filter(|it| it.attribute("class") == Some("note accent"));
        let notes = Vec::from_iter(notes.map(visible)).join(" ");
        require(self.places().iter().all(|place| place.is_subset(&numbers(&notes))), || {
            format!("the map lacks a place: {notes}")
        })?;

        let state = self.json["read_wait_state"].as_str().or(self.json["wait_state"].as_str());
        let wait =
            WaitState::ALL.iter().find(|it| Some(it.as_str()) == state).map(|it| wait_label(*it));
        let exit = self.json["exit"].as_str();

        let marked = Vec::from_iter(rows(svg).into_iter().filter(|row| row.is_finding));
        require(!marked.is_empty(), || "the map marks nothing".to_owned())?;
        for row in marked {
            let is_explained = match wait {
                _ if row.is_exit()
                    && row.texts.iter().any(|line| exit.is_some_and(|it| line.ends_with(it))) =>
                {
                    true
                }
                // The last wait of a failed read is drawn at its exit.
                Some("wait without response" | "unattributed") if row.is_exit() => true,
                Some("engine snapshot") => ["engine read", "local reader"].contains(&&*row.title),
                // The time of a follower's request on a leader that then answers from its lease.
                Some("quorum wait") if row.title == "leader's lease valid" => true,
                Some("serve read") => row.title == "apply_reads",
                Some(wait) => row.title == wait,
                None => false,
            };
            require(is_explained, || {
                format!("the map marks {row:?}, and the JSON has {wait:?} and {exit:?}")
            })?;
        }
        Ok(())
    }

    fn check_timeline(&self, svg: &str) -> Checked {
        let document = Document::parse(svg).unwrap();
        let text = visible(document.root());
        self.check_words("the timeline", &text)?;
        require(
            self.requests == 0 || text.contains(&format!("this finding {} ", self.requests)),
            || format!("the timeline has other requests: {text}"),
        )?;

        let (mut places, mut directions) = (BTreeSet::new(), BTreeSet::new());
        for lane in
            document.descendants().filter(|it| it.attribute("class") == Some("lane finding"))
        {
            let name = lane.descendants().find(|it| it.has_tag_name("text")).map(visible).unwrap();
            directions.extend(arrows(&visible(lane)[name.len()..]));
            places.insert(numbers(&name));
        }

        // A finding without a place marks the stores on which its requests waited.
        require(places == self.places() || self.places().is_empty(), || {
            format!("the timeline marks the lanes {places:?}")
        })?;
        require(directions.is_subset(&self.directions), || {
            format!("the lanes have the arrows {directions:?}")
        })
    }

    /// The traces of the finding have its cause, and no trace has a healthy direction.
    fn check_jaeger(&self, export: &str, script: &LinkScript) -> Checked {
        let export: Value = serde_json::from_str(export).unwrap();
        let mut with_verdict = 0;

        for trace in export["data"].as_array().unwrap() {
            let tags = trace["spans"]
                .as_array()
                .unwrap()
                .iter()
                .flat_map(|span| span["tags"].as_array().unwrap());
            for tag in tags.filter(|tag| tag["key"] == "cause.at_fault") {
                let places: Value = serde_json::from_str(tag["value"].as_str().unwrap()).unwrap();
                check_directions(&directions(&places), script, "Jaeger")?;

                let names = places
                    .as_array()
                    .unwrap()
                    .iter()
                    .map(|it| numbers(it["name"].as_str().unwrap()));
                with_verdict +=
                    u64::from(names.into_iter().any(|place| self.places().contains(&place)));
            }
        }
        require(self.places().is_empty() || with_verdict * 2 >= self.requests, || {
            format!(
                "only {with_verdict} of {} requests have a place of the finding in Jaeger",
                self.requests
            )
        })
    }
}

/// Returns the numbers that are words of a text.
fn numbers(text: &str) -> BTreeSet<u64> {
    text.split([' ', ',', ':', ')']).filter_map(|word| word.parse().ok()).collect()
}

/// The findings that were read back, those on links, and those of them with exactly the faulty directions.
#[derive(Debug, Default)]
struct Score {
    findings: usize,
    on_links: usize,
    exact: usize,
}

fn check(script: &LinkScript, score: &mut Score) -> Checked {
    let directory = tempfile::tempdir().unwrap();
    let directory = directory.path();
    format::write_file(&record(&script.text).1, &directory.join("run.pb"), Format::OtlpProtobuf)
        .unwrap();

    let report: Value = serde_json::from_str(&raftlens(directory, "slow run.pb --json")).unwrap();
    let accounts = Vec::from_iter(report["findings"].as_array().unwrap().iter().map(Account::new));
    accounts.iter().try_for_each(|account| account.check_json(script))?;

    let Some(first) = accounts.first() else { return Ok(()) };
    score.findings += 1;
    score.on_links += usize::from(!first.directions.is_empty());
    score.exact +=
        usize::from(!first.directions.is_empty() && first.directions.is_subset(&script.faulty));

    first.check_text(&raftlens(directory, "slow run.pb"))?;
    first.check_map(&written(directory, "slow run.pb --picture call-flow", "map.svg"))?;
    first.check_timeline(&written(directory, "slow run.pb --picture timeline", "timeline.svg"))?;
    if first.requests == 0 {
        return Ok(());
    }

    first.check_jaeger(&written(directory, "convert run.pb --slow", "slow.jaeger.json"), script)?;
    let sequence = written(directory, "draw run.pb --sequence", "sequence.svg");
    check_directions(
        &arrows(&visible(Document::parse(&sequence).unwrap().root())),
        script,
        "the sequence diagram",
    )
}

fn check_scripts(seeds: Range<u64>) {
    let seeds = Vec::from_iter(seeds);
    let (mut score, mut failures) = (Score::default(), Vec::new());
    for seed in &seeds {
        let script = LinkScript::generate(*seed);
        if seeds.len() == 1 {
            println!("{}", script.text);
        }
        failures
            .extend(check(&script, &mut score).err().map(|error| format!("seed {seed}: {error}")));
    }

    println!("{score:?}");
    assert!(
        failures.is_empty(),
        "{} of {} scripts:\n{}",
        failures.len(),
        seeds.len(),
        failures.join("\n")
    );
    assert!(
        seeds.len() < 12
            || score.on_links * 4 > seeds.len() && score.exact * 4 >= score.on_links * 3
    );
}

#[test]
#[ignore = "medium: slow without optimization"]
fn every_output_has_the_account_of_the_finding_medium_test() {
    // Each script takes six commands, so there are fewer than in the other tests.
    let is_chosen = std::env::var_os("RAFTLENS_ORACLE_SEEDS").is_some();
    check_scripts(if is_chosen { crate::seeds() } else { 0..4 });
}

#[test]
#[ignore = "long: the whole sweep"]
fn every_output_has_the_account_of_the_finding_long_test() {
    check_scripts(0..50);
}

#[test]
#[ignore = "medium: slow without optimization"]
fn a_lost_read_index_does_not_head_a_wider_fault_medium_test() {
    assert_eq!(check(&LinkScript::generate(163_658), &mut Score::default()), Ok(()));
}

#[test]
#[ignore = "medium: slow without optimization"]
fn the_timeline_counts_requests_that_began_together_medium_test() {
    assert_eq!(check(&LinkScript::generate(163_874), &mut Score::default()), Ok(()));
}
