//! The usual form of a script command, which an error in its arguments shows.

use crate::command::words::Line;

/// One valid line for each command with several arguments.
const EXAMPLES: [&str; 20] = [
    "burden n1 blocks 30 100us",
    "change r1 n4=voter n3=learner",
    "clock n1 rate -20%",
    "cut n1<->n2",
    "disk n1 full",
    "drop MsgAppend n1->n2",
    "hold MsgAppend n1->n2",
    "lose n1->n2 30%",
    "merge r2 into r1",
    "network drops 20%",
    "pause apply n3",
    "put n4 voter",
    "read n3 k replica",
    "release MsgAppend n1->n2",
    "repeat 10ms for 1s read n1 k",
    "slow n1->n2 40ms",
    "split r1 at g",
    "stall disk n1 40ms",
    "transfer n2 # to n2, from whichever node leads",
    "write n1 k v1",
];

/// Returns an example of the command on a line.
pub(super) fn example(line: &str) -> Option<&'static str> {
    let Line::Command { words, .. } = Line::parse(line) else { return None };
    EXAMPLES.into_iter().find(|example| example.split(' ').next() == words.peek())
}

/// Returns our word for one that other tools use.
pub(super) fn synonym(word: &str) -> Option<&'static str> {
    Some(match word {
        "partition" => "isolate",
        "kill" | "stop" => "crash",
        "start" => "restart",
        "sleep" => "run",
        "delay" => "slow",
        "get" | "scan" => "read",
        "set" => "write",
        "follower" => "replica",
        "nodes" => "voters",
        "threads" | "read-pool" | "readpool" => "pool",
        "max-tasks" => "queue",
        "retries" => "backoff",
        "safe-ts" | "resolved-ts" => "advance-ts",
        "latency" => "zone-latency",
        "jitter" => "zone-jitter",
        "timeout" => "deadline",
        _ => return None,
    })
}

#[cfg(test)]
mod tests {
    #[test]
    fn each_example_runs() {
        for example in super::EXAMPLES {
            let script = format!("world spares=1 split=m\nelect n1\n{example}");
            crate::script::play(&script, &[]).expect(example);
        }
    }
}
