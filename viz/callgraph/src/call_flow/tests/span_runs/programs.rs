//! Generates small instrumented programs, and interprets them to get their spans.
//!
//! Each test reads a variable of its own, which keeps its value during a request. Only the test before a
//! recursive call turns false, so that the program ends.

use std::collections::BTreeSet;

use raftlens_model::conventions::QUEUE;
use raftlens_model::{Attribute, Value};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};

use super::super::of_spans::Run;

/// The root and three helpers without spans.
const FUNCTIONS: usize = 4;
const LEAVES: usize = 16;
const MAX_DEPTH: usize = 5;

/// The ways in which a worker takes a job from its queue `Q`, and passes it to the step `W`.
const WORKERS: [&str; 4] = [
    "while let Some(job) = self.Q.pop_front() { self.W(job); }",
    "while let Some(job) = self.next_of_Q() { self.W(job); }",
    "for job in std::mem::take(&mut self.Q) { self.W(job); }",
    "self.W(job);",
];

#[derive(Clone, Copy)]
enum Test {
    Is(usize),
    Not(usize),
    Or(usize, usize),
    And(usize, usize),
}

#[derive(Clone, Copy, Debug, PartialEq)]
enum Jump {
    Return,
    Break,
    Continue,
}

enum Statement {
    Leaf(usize),
    Call(usize),
    /// Calls a function if the variable is true, down to a fixed depth.
    Recurse(usize, usize),
    /// An `if` with its `else if`s, and its `else`.
    If(Vec<(Test, Vec<Statement>)>, Vec<Statement>),
    /// Runs twice if the variable is true, and otherwise never.
    Loop(usize, Vec<Statement>),
    Jump(Jump),
    Put(usize),
}

pub(super) struct Program {
    random: SmallRng,
    /// The probability of each variable.
    variables: Vec<f64>,
    functions: Vec<Vec<Statement>>,
    /// By queue: an index in `WORKERS`.
    workers: [usize; 2],
    has_one_worker: bool,
    records_queues: bool,
}

/// The record of one call of the root.
#[derive(Default)]
pub(super) struct Request {
    pub(super) values: Vec<bool>,
    pub(super) leaves: Vec<usize>,
    queues: BTreeSet<usize>,
}

impl Program {
    pub(super) fn new(seed: u64) -> Program {
        let mut random = SmallRng::seed_from_u64(seed);
        let mut program = Program {
            workers: [0, 1].map(|_| random.random_range(0..WORKERS.len())),
            has_one_worker: random.random(),
            records_queues: random.random_bool(0.2),
            random,
            variables: Vec::new(),
            functions: Vec::new(),
        };
        program.functions =
            (0..FUNCTIONS).map(|function| program.block(function, 0, false)).collect();
        program
    }

    fn variable(&mut self) -> usize {
        self.variables.push([0.0, 0.3, 0.5, 0.5, 0.7, 1.0][self.random.random_range(0..6)]);
        self.variables.len() - 1
    }

    fn test(&mut self) -> Test {
        match self.random.random_range(0..5) {
            0 => Test::Not(self.variable()),
            1 => Test::Or(self.variable(), self.variable()),
            2 => Test::And(self.variable(), self.variable()),
            _ => Test::Is(self.variable()),
        }
    }

    fn block(&mut self, function: usize, depth: usize, is_in_loop: bool) -> Vec<Statement> {
        let count = if depth == 0 { 4 } else { self.random.random_range(0..3) };
        let mut block =
            Vec::from_iter((0..count).map(|_| self.statement(function, depth, is_in_loop)));

        if depth > 0 && self.random.random_bool(0.25) {
            let jumps = if is_in_loop { 3 } else { 1 };
            block.push(Statement::Jump(
                [Jump::Return, Jump::Break, Jump::Continue][self.random.random_range(0..jumps)],
            ));
        }
        block
    }

    fn statement(&mut self, function: usize, depth: usize, is_in_loop: bool) -> Statement {
        match self.random.random_range(0..14) {
            0..4 if depth < 2 => {
                let count = self.random.random_range(1..3);
                let branches =
                    (0..count).map(|_| (self.test(), self.block(function, depth + 1, is_in_loop)));
                Statement::If(branches.collect(), self.block(function, depth + 1, is_in_loop))
            }
            4 if depth < 2 => {
                Statement::Loop(self.variable(), self.block(function, depth + 1, true))
            }
            5 | 6 if function + 1 < FUNCTIONS => {
                Statement::Call(self.random.random_range(function + 1..FUNCTIONS))
            }
            7 if function > 0 => {
                Statement::Recurse(self.variable(), self.random.random_range(1..=function))
            }
            8 => Statement::Put(self.random.random_range(0..2)),
            _ => Statement::Leaf(self.random.random_range(0..LEAVES)),
        }
    }

    pub(super) fn source(&self) -> String {
        let mut text = "struct Job(Span);\nstruct App { q0: VecDeque<Job>, q1: VecDeque<Job> }\nimpl App {\n#[instrument] ".to_owned();
        for (index, body) in self.functions.iter().enumerate() {
            text += &format!("fn f{index}(&mut self) {}\n", block_text(body));
        }
        for leaf in 0..LEAVES {
            text += &format!("#[instrument] fn leaf{leaf}(&self) {{}}\n");
        }

        for (queue, form) in self.workers.into_iter().enumerate() {
            // In the last form, the step itself takes its job.
            let own = if form + 1 == WORKERS.len() { "self.Q.pop_front();" } else { "" };
            let items = format!(
                "fn drain_Q(&mut self) {{ {} }}
                fn next_of_Q(&mut self) -> Option<Job> {{ self.Q.pop_front() }}
                #[instrument] fn W(&mut self, job: Job) {{ {own} }}\n",
                WORKERS[form]
            );
            text += &items.replace('Q', &format!("q{queue}")).replace('W', &format!("work{queue}"));
        }
        if self.has_one_worker {
            text += "fn turn(&mut self) { self.drain_q0(); self.drain_q1(); }\n";
        }
        text + "}"
    }

    /// Calls the root with new values, lets the workers run, and records the spans from `start_ms` on.
    pub(super) fn request(&mut self, run: &mut Run<'_>, start_ms: u64) -> Request {
        let values = self.variables.iter().map(|it| self.random.random_bool(*it)).collect();
        let mut request = Request { values, ..Request::default() };
        self.execute(&self.functions[0], 0, &mut request);

        let end_ms = start_ms + request.leaves.len() as u64 + 1;
        let root = run.span(None, "f0", "fn f0(", start_ms..end_ms);
        for (at, leaf) in (start_ms..).zip(&request.leaves) {
            run.span(root, &format!("leaf{leaf}"), &format!("fn leaf{leaf}("), at..at + 1);
        }

        for (at, queue) in (end_ms + 10..).zip(&request.queues) {
            let span =
                run.span(root, &format!("work{queue}"), &format!("fn work{queue}("), at..at + 1);
            if self.records_queues {
                let value = Value::Str(format!("App.q{queue}").into());
                run.traces.spans[span.unwrap()]
                    .attributes
                    .push(Attribute { key: QUEUE.into(), value });
            }
        }
        request
    }

    /// Runs a block, and returns the jump that leaves it.
    fn execute(&self, block: &[Statement], depth: usize, request: &mut Request) -> Option<Jump> {
        block.iter().find_map(|statement| match statement {
            Statement::Jump(jump) => Some(*jump),
            Statement::Leaf(leaf) => {
                request.leaves.push(*leaf);
                None
            }
            Statement::Put(queue) => {
                request.queues.insert(*queue);
                None
            }
            Statement::Recurse(variable, _) if !request.values[*variable] || depth >= MAX_DEPTH => {
                None
            }
            Statement::Call(function) | Statement::Recurse(_, function) => {
                self.execute(&self.functions[*function], depth + 1, request);
                None
            }
            Statement::If(branches, otherwise) => {
                let taken = branches.iter().find(|(test, _)| test.holds(&request.values));
                self.execute(taken.map_or(otherwise, |(_, block)| block), depth, request)
            }
            Statement::Loop(variable, body) => {
                let rounds = 0..2 * usize::from(request.values[*variable]);
                let mut jumps = rounds.filter_map(|_| self.execute(body, depth, request));
                jumps.find(|jump| *jump != Jump::Continue).filter(|jump| *jump == Jump::Return)
            }
        })
    }
}

impl Test {
    fn holds(self, values: &[bool]) -> bool {
        match self {
            Test::Is(one) => values[one],
            Test::Not(one) => !values[one],
            Test::Or(one, other) => values[one] || values[other],
            Test::And(one, other) => values[one] && values[other],
        }
    }

    fn text(self) -> String {
        match self {
            Test::Is(one) => format!("v{one}"),
            Test::Not(one) => format!("!v{one}"),
            Test::Or(one, other) => format!("v{one} || v{other}"),
            Test::And(one, other) => format!("v{one} && v{other}"),
        }
    }
}

fn block_text(block: &[Statement]) -> String {
    let lines = block.iter().map(|statement| match statement {
        Statement::Leaf(leaf) => format!("self.leaf{leaf}();"),
        Statement::Call(function) => format!("self.f{function}();"),
        Statement::Recurse(variable, function) => {
            format!("if v{variable} {{ self.f{function}(); }}")
        }
        Statement::Loop(variable, body) => format!("for _ in v{variable} {}", block_text(body)),
        Statement::Jump(jump) => format!("{jump:?};").to_lowercase(),
        Statement::Put(queue) => format!("self.q{queue}.push_back(Job(Span::current()));"),
        Statement::If(branches, otherwise) => {
            let branches = branches
                .iter()
                .map(|(test, block)| format!("if {} {} else ", test.text(), block_text(block)));
            String::from_iter(branches) + &block_text(otherwise)
        }
    });
    format!("{{\n{}\n}}", Vec::from_iter(lines).join("\n"))
}
