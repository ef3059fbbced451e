//! Parses script lines into commands.

use raftlens_core::PeerRole;

use crate::command::mistake::Mistake;
use crate::command::words::{Words, number, numbered, span, unescaped};
use crate::command::{
    Burden, ClockChange, Command, Edges, LEADER, Member, Named, ReadHow, SplitAt,
};
use crate::world::calls::ReadOptions;
use crate::world::network::MessagePattern;
use crate::world::requests::AskRead;

/// The size of a world, against which node, region and client numbers are validated.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Known {
    pub(crate) nodes: u64,
    /// The number of regions created so far.
    pub(crate) regions: u64,
    pub(crate) clients: usize,
}

impl Command {
    /// Parses the arguments of a command; `None` if the name is unknown.
    pub(crate) fn parse(
        name: &str,
        words: &mut Words<'_>,
        known: Known,
    ) -> Result<Option<Command>, Mistake> {
        let command = match name {
            "campaign" => {
                Command::Campaign { node: known.node(words)?, region: known.region(words)? }
            }
            "transfer" => {
                let to = known.node(words)?;
                Command::Transfer { region: known.region(words)?, to }
            }
            "write" => {
                let (node, key) = (known.target(words)?, words.key()?);
                let value = unescaped(words.word("a value")?)?;
                Command::Write { node, key, value, client: known.client(words)? }
            }
            "read" => {
                let (node, key) = (known.target(words)?, words.key()?);
                let (how, options) = known.how_with_options(words)?;
                let version = words.option("version").map(number).transpose()?;
                Command::Read { node, key, how, options, version, client: known.client(words)? }
            }
            "batch" => {
                let name = words.word("a name")?.to_owned();
                Command::Batch { name, node: known.node(words)? }
            }
            "split" => Command::Split(known.split(words)?),
            "merge" => {
                let source = known.region(words)?;
                words.one_of("word", &["into"])?;
                Command::Merge { source, target: known.region(words)? }
            }
            "put" => {
                let (node, role) = (known.node(words)?, named(words, "role")?);
                let changes = vec![Member { node, role: Some(role) }];
                Command::Change { region: known.region(words)?, changes }
            }
            "remove" => {
                let changes = vec![Member { node: known.node(words)?, role: None }];
                Command::Change { region: known.region(words)?, changes }
            }
            "change" => {
                let region = known.region(words)?;
                Command::Change { region, changes: known.members(words)? }
            }
            "flashback" => {
                let region = known.region(words)?;
                let begins = words.one_of("word", &["begins", "ends"])? == "begins";
                Command::Flashback { region, begins }
            }
            "pause" | "resume" => {
                let part = named(words, "part of a node")?;
                let nodes = known.nodes(words)?;
                match name {
                    "pause" => Command::Pause { part, nodes },
                    _ => Command::Resume { part, nodes },
                }
            }
            "crash" => Command::Crash { nodes: known.nodes(words)? },
            "restart" => Command::Restart { nodes: known.nodes(words)? },
            "downgrade" => Command::Downgrade { nodes: known.nodes(words)? },
            "disk" => {
                let nodes = known.nodes(words)?;
                Command::SetRoom { nodes, room: named(words, "disk state")? }
            }
            "stall" => known.stall(words)?,
            "slow" if matches!(words.peek(), Some("disk" | "apply")) => known.stall(words)?,
            "burden" => {
                let nodes = known.nodes(words)?;
                Command::Burden { nodes, burden: known.burden(words)? }
            }
            "clock" => {
                let nodes = known.nodes(words)?;
                Command::SetClock { nodes, change: clock_change(words)? }
            }
            "hold" | "release" | "drop" => {
                let (pattern, edges) = known.messages(words)?;
                match name {
                    "hold" => Command::Hold { pattern, edges },
                    "release" => Command::Release { pattern, edges },
                    _ => Command::Drop { pattern, edges },
                }
            }
            "slow" => {
                let edges = known.edges(words)?;
                Command::Slow { edges, extra: words.span("the added latency, such as 40ms")? }
            }
            "network" => {
                let fault = named(words, "network fault")?;
                Command::Spoil { fault, percent: percent(words)? }
            }
            "lose" => Command::Lose { edges: known.edges(words)?, percent: percent(words)? },
            "cut" => Command::Cut { edges: known.edges(words)? },
            "mend" => Command::Mend { edges: known.edges(words)? },
            "isolate" => Command::Isolate { nodes: known.nodes(words)? },
            "heal" => Command::Heal,
            "reseed" => Command::Reseed { seed: number(words.word("a seed")?)? },
            _ => return Ok(None),
        };
        Ok(Some(command))
    }
}

/// Parses `stale=5s` and `keys=1000`, in any order.
fn read_options(words: &mut Words<'_>, options: &mut ReadOptions) -> Result<(), Mistake> {
    loop {
        if let Some(staleness) = words.option("stale") {
            options.staleness = Some(span(staleness)?);
        } else if let Some(keys) = words.option("keys") {
            options.keys = number(keys)?;
        } else if words.peek() == Some("stale") {
            return Err(Mistake::Missing("the age of the state to read, as in `stale=5s`"));
        } else {
            return Ok(());
        }
    }
}

fn percent(words: &mut Words<'_>) -> Result<u32, Mistake> {
    let what = "a whole percentage, such as 20%";
    let word = words.word(what)?;
    match word.strip_suffix('%').map(str::parse) {
        Some(Ok(percent @ 0..=100)) => Ok(percent),
        _ => Err(Mistake::BadForm { word: word.to_owned(), what }),
    }
}

fn named<T: Named>(words: &mut Words<'_>, what: &'static str) -> Result<T, Mistake> {
    let names: Vec<&'static str> = T::ALL.iter().map(|(name, _)| *name).collect();
    let word = words.one_of(what, &names)?;
    let found = T::ALL.iter().find(|(name, _)| *name == word);
    found.map(|(_, value)| *value).ok_or(Mistake::Missing(what))
}

/// `rate -20%`, `back 5ms`, `ahead 5ms`, `wall back 5ms`, `freeze`, `run`.
fn clock_change(words: &mut Words<'_>) -> Result<ClockChange, Mistake> {
    let known = ["rate", "back", "ahead", "wall", "freeze", "run"];
    Ok(match words.one_of("clock fault", &known)? {
        "rate" => {
            let word = words.word("a rate")?;
            let what = "a rate, such as -20%";
            let percent = word.strip_suffix('%');
            let bad = || Mistake::BadForm { word: word.to_owned(), what };
            let percent: f64 = number(percent.ok_or_else(bad)?)?;
            ClockChange::Rate { ppm: (percent * 10_000.0).round() as i64 }
        }
        "freeze" => ClockChange::Freeze,
        "run" => ClockChange::Run,
        "wall" => {
            let direction = words.one_of("direction", &["back", "ahead"])?;
            ClockChange::SetWall { by_ns: jump(direction, words)? }
        }
        direction => ClockChange::Step { by_ns: jump(direction, words)? },
    })
}

/// Parses a clock step, in nanoseconds.
fn jump(direction: &str, words: &mut Words<'_>) -> Result<i64, Mistake> {
    let by_ns = i64::try_from(words.span("the size of the step, such as 5ms")?.as_nanos())
        .unwrap_or(i64::MAX);
    Ok(if direction == "back" { -by_ns } else { by_ns })
}

impl Known {
    /// Parses an existing node, such as `n3`.
    pub(crate) fn node(self, words: &mut Words<'_>) -> Result<u64, Mistake> {
        self.node_named(words.word("a node")?)
    }

    fn node_named(self, word: &str) -> Result<u64, Mistake> {
        let bad = || Mistake::BadForm { word: word.to_owned(), what: "a node, such as n1" };
        let node = numbered(word, 'n').ok_or_else(bad)?;
        match (1..=self.nodes).contains(&node) {
            true => Ok(node),
            false => Err(Mistake::UnknownNode { node, nodes: self.nodes }),
        }
    }

    /// Parses nodes such as `n1` or `n2,n3`, or `*` for all.
    pub(crate) fn nodes(self, words: &mut Words<'_>) -> Result<Vec<u64>, Mistake> {
        self.nodes_named(words.word("nodes")?)
    }

    pub(crate) fn nodes_named(self, word: &str) -> Result<Vec<u64>, Mistake> {
        match word {
            "*" => Ok((1..=self.nodes).collect()),
            _ => word.split(',').map(|node| self.node_named(node)).collect(),
        }
    }

    /// Parses the node of a read or write, which may be `leader`.
    pub(crate) fn target(self, words: &mut Words<'_>) -> Result<u64, Mistake> {
        let what = "a node, such as n1 or leader";
        match words.word(what)? {
            "leader" => Ok(LEADER),
            word if numbered(word, 'n').is_some() => self.node_named(word),
            word => Err(Mistake::BadForm { word: word.to_owned(), what }),
        }
    }

    /// Parses links such as `n1->n2`, `n2,n3->n1` or `n1<->n3`, or `*` for all.
    fn edges(self, words: &mut Words<'_>) -> Result<Edges, Mistake> {
        let what = "a link, such as n1->n2 or n1<->n2,n3, without spaces";
        let word = words.word(what)?;
        let ends = match word {
            "*" => Some(("*", "*")),
            _ => word.split_once("<->").or_else(|| word.split_once("->")),
        };

        let (from, to) = ends.ok_or_else(|| Mistake::BadForm { word: word.to_owned(), what })?;
        let is_two_way = word.contains("<->");
        Ok(Edges { from: self.nodes_named(from)?, to: self.nodes_named(to)?, is_two_way })
    }

    /// `disk n1 40ms` or `apply n2,n3 5ms`.
    fn stall(self, words: &mut Words<'_>) -> Result<Command, Mistake> {
        let part = words.one_of("part of a node", &["disk", "apply"])?;
        let (nodes, extra) = (self.nodes(words)?, words.span("the added latency, such as 40ms")?);
        Ok(match part {
            "disk" => Command::StallDisk { nodes, extra },
            _ => Command::StallApply { nodes, extra },
        })
    }

    /// Parses a message type and links: `MsgAppend n1->n2` or `* of=r2 n1->n2`.
    pub(crate) fn messages(
        self,
        words: &mut Words<'_>,
    ) -> Result<(MessagePattern, Edges), Mistake> {
        let mut pattern = MessagePattern::parse(words.word("a message type, or *")?)?;
        if let Some(region) = words.option("of") {
            pattern = pattern.in_region(self.region_named(region)?);
        }
        Ok((pattern, self.edges(words)?))
    }

    /// Parses an optional region such as `r2`. Defaults to the first region.
    pub(crate) fn region(self, words: &mut Words<'_>) -> Result<u64, Mistake> {
        match words.region() {
            Some(region) => self.existing(region),
            None => {
                words.has_default_region = true;
                Ok(1)
            }
        }
    }

    /// Parses a current or former region, such as `r2`.
    pub(crate) fn region_named(self, word: &str) -> Result<u64, Mistake> {
        let bad = || Mistake::BadForm { word: word.to_owned(), what: "a region, such as r2" };
        self.existing(numbered(word, 'r').ok_or_else(bad)?)
    }

    fn existing(self, region: u64) -> Result<u64, Mistake> {
        match (1..=self.regions).contains(&region) {
            true => Ok(region),
            false => Err(Mistake::UnknownRegion { region, regions: self.regions }),
        }
    }

    /// Parses `client=3`, whose reader thread is used. Defaults to the script's own.
    pub(crate) fn client(self, words: &mut Words<'_>) -> Result<Option<usize>, Mistake> {
        let Some(word) = words.option("client") else { return Ok(None) };
        let (client, clients) = (number(word)?, self.clients);
        match client < clients {
            true => Ok(Some(client)),
            false => Err(Mistake::UnknownClient { client, clients }),
        }
    }

    /// Parses the type of a read, with `stale=` and `keys=` on either side of it.
    fn how_with_options(self, words: &mut Words<'_>) -> Result<(ReadHow, ReadOptions), Mistake> {
        let mut options = ReadOptions::default();
        read_options(words, &mut options)?;
        let how = self.how(words)?;
        read_options(words, &mut options)?;

        let is_stale = options.staleness.is_some();
        let what = match how {
            // A stale read is served by any peer anyway, and its retry is for the leader.
            ReadHow::Alone(AskRead::Replica) if is_stale => {
                return Ok((ReadHow::Alone(AskRead::Leader), options));
            }
            ReadHow::Alone(AskRead::Quorum) if is_stale => "possible with `stale=`",
            ReadHow::Alone(AskRead::Index { .. }) | ReadHow::InBatch { .. }
                if options != ReadOptions::default() =>
            {
                "possible with `stale=` or `keys=`"
            }
            _ => return Ok((how, options)),
        };
        Err(Mistake::BadForm { word: how.to_string().trim().to_owned(), what })
    }

    /// Nothing, `scan`, `quorum`, `replica`, `index=n2`, `batch=b` or `last-of=b`.
    fn how(self, words: &mut Words<'_>) -> Result<ReadHow, Mistake> {
        for (option, is_last) in [("batch", false), ("last-of", true)] {
            if let Some(name) = words.option(option) {
                return Ok(ReadHow::InBatch { name: name.to_owned(), is_last });
            }
        }
        self.ask(words).map(ReadHow::Alone)
    }

    /// Like [`Known::how`], without the batch options.
    pub(crate) fn ask(self, words: &mut Words<'_>) -> Result<AskRead, Mistake> {
        // Whatever else may follow has a `=` or a digit.
        if words.peek().is_some_and(|word| word.chars().all(char::is_alphabetic)) {
            return Ok(match words.one_of("read type", &["quorum", "replica", "scan"])? {
                "quorum" => AskRead::Quorum,
                "replica" => AskRead::Replica,
                _ => AskRead::Scan,
            });
        }

        Ok(match words.option("index") {
            Some(consumer) => AskRead::Index { consumer: self.node_named(consumer)? },
            None => AskRead::Leader,
        })
    }

    /// `snapshots 5ms`, `blocks 30 100us`, `tombstones 80000 100ns` or `rounds r2 5ms`; `0ms` ends it.
    fn burden(self, words: &mut Words<'_>) -> Result<Burden, Mistake> {
        let kind = words.one_of("burden", &["snapshots", "blocks", "tombstones", "rounds"])?;
        let each = "the duration of each, such as 100us";
        Ok(match kind {
            "snapshots" => Burden::Snapshots { each: words.span(each)? },
            "rounds" => Burden::Rounds { region: self.region(words)?, each: words.span(each)? },
            _ => {
                let (count, each) = (number(words.word("a count")?)?, words.span(each)?);
                match kind {
                    "blocks" => Burden::Blocks { count, each },
                    _ => Burden::Tombstones { count, each },
                }
            }
        })
    }

    /// `r1 at m`. With `right-derive` the original region keeps the right part; `as r7` names the
    /// new one.
    fn split(self, words: &mut Words<'_>) -> Result<SplitAt, Mistake> {
        let region = self.region(words)?;
        words.one_of("word", &["at"])?;
        let (key, right_derive) = (words.key()?, words.flag("right-derive"));
        let new = match words.flag("as") {
            true => {
                let word = words.word("a new region, such as r7")?;
                let what = "a region, such as r7 (r999999 at most)";
                let new = numbered(word, 'r').filter(|new| (1..1_000_000).contains(new));
                Some(new.ok_or_else(|| Mistake::BadForm { word: word.to_owned(), what })?)
            }
            false => None,
        };
        Ok(SplitAt { region, key, right_derive, new })
    }

    /// `n4=voter n3=gone`.
    fn members(self, words: &mut Words<'_>) -> Result<Vec<Member>, Mistake> {
        let mut members = Vec::new();
        while let Some((node, role)) = words.any_option() {
            let known = PeerRole::ALL.iter().find(|(name, _)| *name == role);
            let role = match (role, known) {
                ("gone", _) => None,
                (_, Some((_, role))) => Some(*role),
                (_, None) => {
                    let (word, known) = (role.to_owned(), "voter, learner, gone".to_owned());
                    return Err(Mistake::UnknownWord { word, what: "role", known });
                }
            };
            members.push(Member { node: self.node_named(node)?, role });
        }
        Ok(members)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::command::words::Line;

    #[test]
    fn commands_round_trip() {
        let known = Known { nodes: 4, regions: 9, clients: 6 };
        for line in [
            "campaign n2 r1",
            "transfer n3 r2",
            "write n1 k\\x00 1.7 client=3",
            "write n1 a\\*4097 \\empty",
            "read n1 k",
            "read n4 k index=n3 client=0",
            "read n1 k last-of=b12 client=5",
            "read n1 k replica version=2 client=5",
            "read n3 k scan stale=5000ms keys=1000",
            "batch b12 n1",
            "split r1 at m\\x00",
            "split r1 at m right-derive as r7",
            "merge r2 into r1",
            "put n4 voter r2",
            "remove n3 r2",
            "change r1 n4=voter n3=gone n2=learner",
            "flashback r2 begins",
            "pause apply n3",
            "resume raft n1,n2",
            "crash n1,n2,n3",
            "restart n1",
            "downgrade n1",
            "disk n1 full",
            "stall disk n1 40ms",
            "burden n1 snapshots 5ms",
            "burden n1 blocks 30 100us",
            "burden n1 tombstones 80000 100ns",
            "burden n1 rounds r2 5ms",
            "pause all n1",
            "clock n1 rate -20%",
            "clock n1 rate 0.0029%",
            "clock n1 back 5ms",
            "clock n1 wall ahead 5ms",
            "clock n1 freeze",
            "hold MsgAppend of=r2 n1->n2,n3",
            "release * n1->n2",
            "drop * n1->n2",
            "slow n1->n2 1500us",
            "network repeats 20%",
            "cut n1->n2",
            "lose n1<->n2,n3 30%",
            "stall apply n3 5ms",
            "read leader k quorum",
            "mend n1->n2",
            "isolate n1,n2",
            "heal",
            "reseed 17",
        ] {
            let Line::Command { mut words, .. } = Line::parse(line) else { panic!("{line}") };
            let name = words.word("a command").unwrap();
            let read = Command::parse(name, &mut words, known).unwrap().expect(line);
            assert_eq!(words.end(), Ok(()), "{line}");
            assert_eq!(read.to_string(), line);
        }
    }
}
