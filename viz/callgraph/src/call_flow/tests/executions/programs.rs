//! Generates small programs with branches, loops, early exits and repeated calls, and runs them.

use std::collections::BTreeSet;

use rand::RngExt as _;
use rand::rngs::SmallRng;

/// The functions `f0` to `f4` have bodies, and each calls only later ones; the rest are leaves.
pub(super) const FUNCTIONS: usize = 8;
const WITH_BODY: usize = 5;
const MAX_NESTING: usize = 3;
/// The fields `g0` to `g2`, and the ways to use one. `t` has fields of the same names, in another type.
pub(super) const FIELDS: usize = 3;
const USES: [&str; 7] = [
    "s.FIELD = t.g0;",
    "s.FIELD += t.g1;",
    "s.FIELD.push(t.g2);",
    "drop(s.FIELD);",
    "drop(&mut s.FIELD);",
    "s.FIELD[0] = 1;",
    "let S { FIELD, .. } = s;",
];

/// The variables that are true. A loop over a true variable runs twice, and otherwise not at all.
pub(super) type Inputs = BTreeSet<usize>;

#[derive(Clone, Copy, PartialEq)]
enum Exit {
    Return,
    Break,
    Continue,
}

/// A variable, which may be passed through a leaf function.
struct Condition {
    variable: usize,
    call: Option<usize>,
}

/// What a function refers to.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Used {
    Function(usize),
    Field(usize),
}

enum Statement {
    Call(usize),
    /// A field of `S`, and the position of a form in [`USES`].
    Use(usize, usize),
    If(Vec<(Condition, Vec<Statement>)>, Vec<Statement>),
    Match(usize, [Vec<Statement>; 2]),
    For(usize, Vec<Statement>),
    Jump(Exit),
}

pub(super) struct Program {
    bodies: Vec<Vec<Statement>>,
    pub(super) variables: usize,
}

struct Generator<'a> {
    rng: &'a mut SmallRng,
    function: usize,
    variables: usize,
}

impl Generator<'_> {
    fn variable(&mut self) -> usize {
        self.variables += 1;
        self.variables
    }

    fn block(&mut self, nesting: usize, is_in_loop: bool) -> Vec<Statement> {
        let count =
            if nesting == 0 { self.rng.random_range(2..6) } else { self.rng.random_range(0..3) };
        (0..count).map(|_| self.statement(nesting, is_in_loop)).collect()
    }

    fn branch(&mut self, nesting: usize, is_in_loop: bool) -> Vec<Statement> {
        let mut block = self.block(nesting + 1, is_in_loop);
        let exits = [Exit::Return, Exit::Break, Exit::Continue];
        if self.rng.random_bool(0.3) {
            block.push(Statement::Jump(
                exits[self.rng.random_range(0..if is_in_loop { 3 } else { 1 })],
            ));
        }
        block
    }

    fn statement(&mut self, nesting: usize, is_in_loop: bool) -> Statement {
        match self.rng.random_range(0..if nesting < MAX_NESTING { 10 } else { 1 }) {
            0..5 => Statement::Call(self.rng.random_range(self.function + 1..FUNCTIONS)),
            5..8 => {
                let mut branches = Vec::new();
                for _ in 0..self.rng.random_range(1..3) {
                    let call = self
                        .rng
                        .random_bool(0.3)
                        .then(|| self.rng.random_range(WITH_BODY..FUNCTIONS));
                    let condition = Condition { variable: self.variable(), call };
                    branches.push((condition, self.branch(nesting, is_in_loop)));
                }
                let has_else = self.rng.random_bool(0.4);
                Statement::If(
                    branches,
                    if has_else { self.branch(nesting, is_in_loop) } else { Vec::new() },
                )
            }
            8 => Statement::For(self.variable(), self.block(nesting + 1, true)),
            _ => Statement::Match(
                self.variable(),
                [(); 2].map(|()| self.branch(nesting, is_in_loop)),
            ),
        }
    }
}

fn write(block: &[Statement]) -> String {
    let statement = |statement: &Statement| match statement {
        Statement::Call(callee) => format!("f{callee}(true);"),
        Statement::Use(field, form) => USES[*form].replace("FIELD", &format!("g{field}")),
        Statement::If(branches, otherwise) => {
            let branch =
                |(Condition { variable, call }, block): &(Condition, Vec<Statement>)| match call {
                    Some(callee) => format!("if f{callee}(v{variable}) {}", write(block)),
                    None => format!("if v{variable} {}", write(block)),
                };
            let branches: Vec<String> = branches.iter().map(branch).collect();
            format!("{} else {}", branches.join(" else "), write(otherwise))
        }
        Statement::Match(variable, [yes, no]) => {
            format!(
                "match m {{ Yes(v{variable}) => {} No(v{variable}) => {} }}",
                write(yes),
                write(no)
            )
        }
        Statement::For(variable, block) => format!("for _ in v{variable} {}", write(block)),
        Statement::Jump(Exit::Return) => "return;".to_owned(),
        Statement::Jump(Exit::Break) => "break;".to_owned(),
        Statement::Jump(Exit::Continue) => "continue;".to_owned(),
    };
    format!("{{ {} }}", block.iter().map(statement).collect::<Vec<_>>().join(" "))
}

/// What a chart does with the calls from one function to another.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Treatment {
    Drawn,
    /// Only the calls below them are drawn.
    Hidden,
    Omitted,
}

/// One execution, which records the calls that a chart draws.
pub(super) struct Execution<'a> {
    pub(super) program: &'a Program,
    pub(super) inputs: &'a Inputs,
    pub(super) treatment: &'a dyn Fn(usize, usize) -> Treatment,
    pub(super) calls: Vec<usize>,
    /// Each function that ran, with each callee and field that it used.
    pub(super) uses: BTreeSet<(usize, Used)>,
}

impl Statement {
    fn blocks(&mut self) -> Vec<&mut Vec<Statement>> {
        match self {
            Statement::If(branches, otherwise) => {
                branches.iter_mut().map(|(_, block)| block).chain([otherwise]).collect()
            }
            Statement::Match(_, arms) => arms.iter_mut().collect(),
            Statement::For(_, block) => vec![block],
            Statement::Call(_) | Statement::Use(..) | Statement::Jump(_) => Vec::new(),
        }
    }
}

fn add_uses(block: &mut Vec<Statement>, rng: &mut SmallRng) {
    block.iter_mut().flat_map(Statement::blocks).for_each(|inner| add_uses(inner, rng));
    if rng.random_bool(0.25) {
        block.insert(
            0,
            Statement::Use(rng.random_range(0..FIELDS), rng.random_range(0..USES.len())),
        );
    }
}

impl Program {
    pub(super) fn new(rng: &mut SmallRng) -> Program {
        let mut generator = Generator { rng, function: 0, variables: 0 };
        let mut bodies: Vec<Vec<Statement>> = Vec::new();
        for function in 0..FUNCTIONS {
            generator.function = function;
            bodies.push(if function < WITH_BODY { generator.block(0, false) } else { Vec::new() });
        }
        Program { bodies, variables: generator.variables }
    }

    /// Returns a program whose functions also use fields, and its source with one function per line.
    pub(super) fn with_fields(rng: &mut SmallRng) -> (Program, String) {
        let mut program = Program::new(rng);
        program.bodies.iter_mut().for_each(|body| add_uses(body, rng));

        let fields = "{ g0: Vec<u8>, g1: Vec<u8>, g2: Vec<u8> }";
        let functions =
            program.source().replace("(x: bool) {", "(x: bool) { let (s, t): (S, T) = todo!();");
        let source = format!("{functions}struct S {fields} struct T {fields}");
        (program, source)
    }

    pub(super) fn source(&self) -> String {
        let function = |(index, body): (usize, &Vec<Statement>)| {
            format!("fn f{index}(x: bool) {}\n", write(body))
        };
        self.bodies.iter().enumerate().map(function).collect()
    }
}

impl Execution<'_> {
    pub(super) fn run(&mut self, function: usize) {
        self.block(function, &self.program.bodies[function]);
    }

    fn call(&mut self, caller: usize, callee: usize) {
        self.uses.insert((caller, Used::Function(callee)));
        match (self.treatment)(caller, callee) {
            Treatment::Omitted => return,
            Treatment::Drawn => self.calls.push(callee),
            Treatment::Hidden => {}
        }
        self.run(callee);
    }

    fn block(&mut self, function: usize, block: &[Statement]) -> Option<Exit> {
        block.iter().find_map(|statement| self.statement(function, statement))
    }

    fn statement(&mut self, function: usize, statement: &Statement) -> Option<Exit> {
        match statement {
            Statement::Call(callee) => self.call(function, *callee),
            Statement::Use(field, _) => _ = self.uses.insert((function, Used::Field(*field))),
            Statement::Jump(exit) => return Some(*exit),
            Statement::If(branches, otherwise) => {
                for (Condition { variable, call }, block) in branches {
                    call.iter().for_each(|callee| self.call(function, *callee));
                    if self.inputs.contains(variable) {
                        return self.block(function, block);
                    }
                }
                return self.block(function, otherwise);
            }
            Statement::Match(variable, arms) => {
                return self.block(function, &arms[usize::from(!self.inputs.contains(variable))]);
            }
            Statement::For(variable, block) => {
                for _ in 0..if self.inputs.contains(variable) { 2 } else { 0 } {
                    match self.block(function, block) {
                        Some(Exit::Return) => return Some(Exit::Return),
                        Some(Exit::Break) => break,
                        Some(Exit::Continue) | None => {}
                    }
                }
            }
        }
        None
    }
}
