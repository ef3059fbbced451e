//! No condition or queue on the chart of a generated program contradicts its run.
//!
//! The labels are read as a person would read them, and evaluated for each request.

mod programs;

use programs::Program;

use super::of_spans::Run;

/// Splits a text at a separator outside parentheses.
fn split_outside<'a>(text: &'a str, separator: &str) -> Option<(&'a str, &'a str)> {
    let is_outside = |at: usize| text[..at].matches('(').count() == text[..at].matches(')').count();
    let (at, _) = text.match_indices(separator).find(|(at, _)| is_outside(*at))?;
    Some((&text[..at], &text[at + separator.len()..]))
}

/// Evaluates an expression. A word binds as tightly as its operator, so a missing parenthesis shows.
fn evaluate(text: &str, values: &[bool]) -> bool {
    if let Some((left, right)) = [" or ", " || "].iter().find_map(|it| split_outside(text, it)) {
        return evaluate(left, values) || evaluate(right, values);
    }
    if let Some((left, right)) = [" and ", " && "].iter().find_map(|it| split_outside(text, it)) {
        return evaluate(left, values) && evaluate(right, values);
    }
    match text.split_at(1) {
        ("!", rest) => !evaluate(rest, values),
        ("(", rest) => evaluate(rest.strip_suffix(')').unwrap(), values),
        (_, number) => values[number.parse::<usize>().expect(text)],
    }
}

fn holds(label: &str, values: &[bool]) -> bool {
    label.split(", ").all(|clause| {
        match clause.trim_start_matches("and ").split_once(' ').unwrap() {
            ("if", test) => evaluate(test, values),
            ("unless", test) => !evaluate(test, values),
            ("for", header) => evaluate(header.trim_start_matches("_ in "), values),
            _ => panic!("cannot read {label:?}"),
        }
    })
}

#[test]
#[ignore = "long: a search over many seeds"]
fn no_condition_or_queue_contradicts_the_run_long_test() {
    let seeds = std::env::var("RAFTLENS_SEEDS").map_or(300, |count| count.parse().unwrap());
    let (mut conditions, mut queues) = (0, 0);

    for seed in 0..seeds {
        let mut program = Program::new(seed);
        let source = program.source();
        let mut run = Run::new(&source);
        let requests = Vec::from_iter((0..24).map(|at| program.request(&mut run, at * 1_000_000)));

        let graph = run.chart(&source);
        for (_, from, to, edge) in graph.edges() {
            let (tail, head, label) =
                (&graph.node(from).title, &graph.node(to).title, edge.words.join(" "));
            if let Some(queue) = tail.strip_prefix("App.q") {
                assert_eq!(*head, format!("work{queue}"), "seed {seed}\n{source}");
                queues += 1;
            }

            let Some(Ok(leaf)) = head.strip_prefix("leaf").map(str::parse) else { continue };
            if label.is_empty() || label.ends_with('…') {
                continue;
            }

            // A label that admits to be cut must hold for each call, and any other only for those.
            conditions += 1;
            for request in &requests {
                let has_run = request.leaves.contains(&leaf);
                let is_true = match label.strip_prefix("… ") {
                    Some(rest) => !has_run || holds(rest, &request.values),
                    None => has_run == holds(&label, &request.values),
                };
                assert!(is_true, "seed {seed}: {head} {label}; has run: {has_run}\n{source}");
            }
        }
    }
    assert!(
        conditions > seeds / 2 && queues > seeds / 10,
        "{conditions} conditions, {queues} queues"
    );
}
