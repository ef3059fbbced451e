//! Generates programs, and interprets them to get their true calls and the spans that a tracer would write.

use std::ops::Range;

use raftlens_model::{Attribute, Resource, Span, SpanId, SpanKind, TraceId, TraceSet, Value};
use rand::rngs::SmallRng;
use rand::{RngExt as _, SeedableRng as _};
use serde_json::json;

pub(super) const MS: u64 = 1_000_000;
const REQUESTS: u64 = 12;

/// A function with its own name.
struct Function {
    name: String,
    /// Its own work before and after its statements, at most, in nanoseconds.
    work_ns: u64,
    body: Vec<Statement>,
    /// Whether the export lacks its spans, so that its callees are orphans.
    is_lost: bool,
}

enum Statement {
    Call(Function),
    /// A call in about half of the cases.
    Branch(Function),
    /// A wrapper that runs the function, and does not pass its context on.
    Wrap(String, Function),
    Join(Vec<Function>),
    FanOut(Function, u64),
    /// A task that goes on after its parent.
    Spawn(Function),
    /// A task that is awaited, and has no parent.
    Task(Function),
    /// A function that calls itself twice.
    Recurse(Function),
}

/// One call, as it really happened.
pub(super) struct Run {
    pub(super) name: String,
    pub(super) request: u64,
    pub(super) time_ns: Range<u64>,
    /// The call that made or spawned it.
    pub(super) caller: Option<usize>,
    pub(super) is_awaited: bool,
    /// The parent that its span names.
    parent: Option<usize>,
    pub(super) is_lost: bool,
}

/// How a program is traced.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Tracer {
    Exact,
    /// Starts in whole milliseconds, with exact durations.
    Rounded,
    /// Slices without parents on the one thread of an event loop, which interleaves the requests.
    EventLoop,
}

pub(super) struct Program {
    random: SmallRng,
    names: usize,
    request: u64,
    pub(super) runs: Vec<Run>,
    pub(super) tracer: Tracer,
}

impl Program {
    /// Generates a program, and runs its requests.
    pub(super) fn run(seed: u64, tracer: Tracer) -> Program {
        let random = SmallRng::seed_from_u64(seed);
        let mut program = Program { random, names: 0, request: 0, runs: Vec::new(), tracer };
        let main = program.function(0);

        let interval_ns = if tracer == Tracer::EventLoop { 3 * MS } else { 10_000 * MS };
        for request in 1..=REQUESTS {
            program.request = request;
            program.call(&main, None, None, request * interval_ns + 137);
        }

        // Each task ends long after its parent. The span of one that ends first is that of a call.
        for at in 0..program.runs.len() {
            let Run { caller: Some(caller), is_awaited: false, time_ns, .. } = &program.runs[at]
            else {
                continue;
            };
            let last_ns = time_ns.end.max(program.runs[*caller].time_ns.end);
            program.runs[at].time_ns.end = 2 * last_ns - time_ns.start + 5 * MS;
        }
        program
    }

    /// Returns a new name. Digits would be taken for an ID.
    fn name(&mut self) -> String {
        self.names += 1;
        [400, 20, 1].map(|unit| char::from(b'g' + (self.names / unit % 20) as u8)).iter().collect()
    }

    fn function(&mut self, depth: usize) -> Function {
        let length = match depth {
            0 => 4,
            1 | 2 => self.random.random_range(0..3),
            _ => 0,
        };
        Function {
            name: self.name(),
            work_ns: [MS / 5, 3 * MS, 20 * MS][self.random.random_range(0..3)],
            body: (0..length).map(|_| self.statement(depth + 1)).collect(),
            is_lost: depth > 0 && self.random.random_ratio(1, 10),
        }
    }

    fn statement(&mut self, depth: usize) -> Statement {
        let callee = self.function(depth);
        match self.random.random_range(0..9) {
            0 => Statement::Branch(callee),
            1 => Statement::Wrap(self.name(), callee),
            2 => Statement::Join(vec![callee, self.function(depth)]),
            3 => Statement::FanOut(callee, self.random.random_range(2..6)),
            4 => Statement::Spawn(callee),
            5 => Statement::Task(callee),
            6 => Statement::Recurse(callee),
            _ => Statement::Call(callee),
        }
    }

    fn begin(
        &mut self,
        name: &str,
        caller: Option<usize>,
        parent: Option<usize>,
        start_ns: u64,
    ) -> usize {
        let (name, request, time_ns) = (name.to_owned(), self.request, start_ns..start_ns);
        self.runs.push(Run {
            name,
            request,
            time_ns,
            caller,
            is_awaited: true,
            parent,
            is_lost: false,
        });
        self.runs.len() - 1
    }

    /// Runs a function, and returns its end.
    fn call(
        &mut self,
        function: &Function,
        caller: Option<usize>,
        parent: Option<usize>,
        start_ns: u64,
    ) -> u64 {
        let at = self.begin(&function.name, caller, parent, start_ns);
        self.runs[at].is_lost = function.is_lost;

        let mut now_ns = start_ns + self.work_ns(function);
        for statement in &function.body {
            now_ns = self.execute(statement, at, now_ns) + 5_000;
        }
        now_ns += self.work_ns(function);
        self.runs[at].time_ns.end = now_ns;
        now_ns
    }

    fn work_ns(&mut self, function: &Function) -> u64 {
        self.random.random_range(function.work_ns / 4..function.work_ns)
    }

    /// Runs a statement of the call `at`, and returns the time at which that goes on.
    fn execute(&mut self, statement: &Statement, at: usize, now_ns: u64) -> u64 {
        let own = Some(at);
        match statement {
            Statement::Branch(_) if self.random.random() => now_ns,
            Statement::Call(callee) | Statement::Branch(callee) => {
                self.call(callee, own, own, now_ns)
            }
            Statement::Task(callee) => self.call(callee, own, None, now_ns),
            Statement::Spawn(callee) => {
                let task = self.runs.len();
                self.call(callee, own, own, now_ns);
                self.runs[task].is_awaited = false;
                now_ns
            }
            Statement::Join(callees) => self.join(callees.iter(), at, now_ns),
            Statement::FanOut(callee, count) => self.join((0..*count).map(|_| callee), at, now_ns),
            Statement::Wrap(name, callee) => {
                let wrapper = self.begin(name, own, own, now_ns);
                let delay_ns = self.work_ns(callee);
                let end_ns = self.call(callee, Some(wrapper), own, now_ns + delay_ns) + 9_000;
                self.runs[wrapper].time_ns.end = end_ns;
                end_ns
            }
            Statement::Recurse(callee) => {
                let outer = self.begin(&callee.name, own, own, now_ns);
                let inner = self.begin(&callee.name, Some(outer), Some(outer), now_ns + 3_000);
                let end_ns = self.call(callee, Some(inner), Some(inner), now_ns + 6_000);
                (self.runs[inner].time_ns.end, self.runs[outer].time_ns.end) =
                    (end_ns + 3_000, end_ns + 6_000);
                end_ns + 6_000
            }
        }
    }

    fn join<'a>(
        &mut self,
        callees: impl Iterator<Item = &'a Function>,
        at: usize,
        now_ns: u64,
    ) -> u64 {
        let starts = (now_ns..).step_by(7_000);
        let ends = callees
            .zip(starts)
            .map(|(callee, start_ns)| self.call(callee, Some(at), Some(at), start_ns));
        ends.max().unwrap()
    }

    /// Whether recorded parents lead from a call to the root of its request.
    pub(super) fn has_recorded_path(&self, run: &Run) -> bool {
        let mut path = std::iter::successors(Some(run), |run| Some(&self.runs[run.parent?]));
        path.all(|run| !run.is_lost && run.parent.is_some() == run.caller.is_some())
    }

    /// Returns what its tracer exports.
    pub(super) fn traces(&self) -> TraceSet {
        let exported = (0..self.runs.len()).filter(|at| !self.runs[*at].is_lost);
        if self.tracer != Tracer::EventLoop {
            return TraceSet {
                resources: vec![Resource::default()],
                spans: exported.map(|at| self.span(at)).collect(),
            };
        }

        let slice = |Run { name, time_ns, .. }: &Run| {
            let [start_us, duration_us] =
                [time_ns.start, time_ns.end - time_ns.start].map(|ns| ns as f64 / 1e3);
            json!({"ph": "X", "name": name, "pid": 1, "tid": 1, "ts": start_us, "dur": duration_us})
        };
        let file = json!(Vec::from_iter(exported.map(|at| slice(&self.runs[at])))).to_string();
        raftlens_formats::read(file.as_bytes()).unwrap().traces
    }

    fn span(&self, at: usize) -> Span {
        let run = &self.runs[at];
        let root = std::iter::successors(Some(at), |at| self.runs[*at].parent).last().unwrap();
        let early_ns = if self.tracer == Tracer::Rounded { run.time_ns.start % MS } else { 0 };

        Span {
            trace_id: TraceId(root as u128 + 1),
            span_id: SpanId(at as u64 + 1),
            parent_span_id: run.parent.map(|parent| SpanId(parent as u64 + 1)),
            name: run.name.as_str().into(),
            kind: if run.caller.is_none() { SpanKind::Server } else { SpanKind::Internal },
            start_ns: run.time_ns.start - early_ns,
            end_ns: run.time_ns.end - early_ns,
            attributes: vec![Attribute {
                key: "code.module.name".into(),
                value: Value::Str("app".into()),
            }],
            ..Span::default()
        }
    }
}
