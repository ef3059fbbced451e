//! Outlines: the calls of each function body in evaluation order, with the branches and closures
//! around them. A call-flow chart needs this in addition to the call graph.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::SkippedSource;
use super::aliases::Alias;
use super::cfg::{Condition, ConditionId};
use super::data_flow::{Access, Field, Flag, Flow};
use super::keywords::{self, Keyword};

/// Index in [`Source::names`](crate::read::Source::names): a type, a variant or a field.
pub type NameId = usize;

/// The outlines of all functions, and the data types that they refer to.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Outlines {
    /// In the order of [`Source::functions`](crate::read::Source::functions).
    pub functions: Vec<Outline>,
    /// Structs, enums and variants.
    pub data: HashMap<NameId, DataType>,
    /// The named fields of structs.
    pub fields: HashMap<NameId, Field>,
    /// Types that are passed to a sending function or are the item type of a channel.
    pub sent: BTreeSet<NameId>,
    /// The item types of the channels in fields and parameters.
    pub channel_items: BTreeSet<NameId>,
    /// The `cfg` conditions that steps and outlines refer to.
    pub conditions: Vec<Condition>,
    /// The paths under which `use` declarations and type definitions make items available.
    pub aliases: Vec<Alias>,
    /// The first derive or attribute macro of each file that may declare items.
    pub generators: Vec<SkippedSource>,
    /// Source text by file, for comments and conditions.
    pub texts: HashMap<Arc<str>, String>,
}

/// A struct, an enum or a variant.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct DataType {
    /// Each field declaration, with the comments and attributes before it.
    pub fields: Vec<TextRange>,
    /// The variants of an enum.
    pub variants: Vec<NameId>,
    /// The enum of a variant.
    pub enum_id: Option<NameId>,
    /// The type of a variant's only field, if the source declares it.
    pub payload: Option<NameId>,
    /// Whether a field holds a closure or a function pointer.
    pub holds_function: bool,
}

/// Signature facts and body of one function.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Outline {
    /// Nested blocks; block 0 is the body, and a parent precedes its children.
    pub blocks: Vec<Block>,
    /// In evaluation order.
    pub steps: Vec<Step>,
    /// Each `return`, `break` and `continue`, in source order.
    pub jumps: Vec<Jump>,
    /// All that may leave a block early, those jumps included, in source order.
    pub early_exits: Vec<EarlyExit>,
    /// The macros that it invokes itself, in source order.
    pub macro_calls: Vec<MacroCall>,
    /// The `for` loops over a channel.
    pub channel_loops: Vec<ChannelLoop>,
    /// The values that its steps take, in the order of those steps.
    pub flows: Vec<Flow>,
    /// The literal Booleans that its calls pass.
    pub flags: Vec<Flag>,
    /// The name of each parameter of type `bool`, with its position from the last.
    pub flag_parameters: Vec<(usize, String)>,
    /// Each `&&` and `||` whose right operand has steps, inner ones first.
    pub short_circuits: Vec<ShortCircuit>,
    /// Fields and variants that hold a function and that the body reads or writes.
    pub slots: Vec<NameId>,
    /// Item types of the channels that the body receives from.
    pub receives: Vec<NameId>,
    /// Types of the source in the return type, except the error type of a `Result`.
    pub returns: Vec<NameId>,
    /// The type that an associated function without `self` returns as `Self`.
    pub constructs: Option<NameId>,
    /// The type of `self` or `Self`.
    pub self_type: Option<NameId>,
    /// The type of the first parameter after `self`.
    pub first_input: Option<NameId>,
    /// The text from after the function's name to the end of its body.
    pub definition: TextRange,
    /// The text between the braces of its body.
    pub body: TextRange,
    /// The innermost `cfg` condition of the function.
    pub condition: Option<ConditionId>,
    /// Whether the default build lacks the function.
    pub is_in_other_build: bool,
    /// Whether it passes on a parameter that is a closure, or stores that.
    pub forwards_closure: bool,
    /// Whether the body has an `.await`.
    pub awaits: bool,
    /// Whether the body receives from a channel, whatever its item type.
    pub has_receiver: bool,
    /// Whether it returns `bool` or an `Option`.
    pub is_predicate: bool,
    /// Whether it returns a plain value: not `()`, `bool` or a `Result`.
    pub returns_value: bool,
    /// Whether it returns an error type itself, not wrapped in a `Result`.
    pub returns_error: bool,
    /// Whether it is a method of one expression without branches, and takes no argument or is named
    /// `get_*` or `set_*`.
    pub has_accessor_shape: bool,
    /// Whether it takes `self` by value and an argument, and returns `Self`, as a builder's setter does.
    pub has_builder_shape: bool,
}

impl Outline {
    /// Returns the innermost branch or closure around `block`, itself included; 0 if none.
    pub fn branch(&self, block: usize) -> usize {
        let is_branch = |block: &usize| {
            !matches!(self.blocks[*block].kind, BlockKind::Inline | BlockKind::FunctionArgument)
                || self.blocks[*block].fallback_of.is_some()
        };
        self.ancestors(block).find(is_branch).unwrap_or(0)
    }

    /// Iterates over `block` and the blocks around it, innermost first, without the body.
    pub fn ancestors(&self, block: usize) -> impl Iterator<Item = usize> {
        std::iter::successors(Some(block), |block| Some(self.blocks.get(*block)?.parent))
            .take_while(|block| *block != 0)
    }
}

/// A branch, a loop, a closure or an async block.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Block {
    pub parent: usize,
    pub kind: BlockKind,
    /// The indices of its steps, including those of inner blocks.
    pub steps: std::ops::Range<usize>,
    pub line: u32,
    /// The variants that its pattern matches.
    pub variants: Vec<NameId>,
    /// Whether it is a branch or a loop in the body of a macro, and so inline for want of a text.
    pub has_hidden_condition: bool,
    /// Whether it runs only after a failure: an `Err` pattern, or the closure of `map_err`.
    pub is_error_path: bool,
    /// Whether it is an arm that only takes a value out of `Ok`. It ranks like the code after `?`.
    pub is_success_path: bool,
    /// For a branch of an `if` or a `match`: the first branch. At most one of them runs.
    pub choice: Option<usize>,
    /// For an `else`, an `else if` or an arm of a `match`: the branch before it.
    pub previous: Option<usize>,
    /// For an arm of a `match`: the value that is matched.
    pub subject: Option<TextRange>,
    /// For a lazy fallback: the method that receives it, such as `unwrap_or_else`.
    #[serde(deserialize_with = "keywords::optional")]
    pub fallback_of: Option<Keyword>,
    /// Whether it is a closure, or an async block that is not awaited where it stands.
    pub is_deferred: bool,
    /// For a closure: the fields and variants that it is stored in.
    pub slots: Vec<NameId>,
    /// For a closure: the function that it is passed to.
    pub passed_to: Option<usize>,
    /// For a closure, a task or a function argument: the step of the first call that receives it.
    pub receiving_step: Option<usize>,
}

/// The steps in the right operand of `&&` or `||`, and the left operand that decides whether they run.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ShortCircuit {
    #[serde(deserialize_with = "keywords::required")]
    pub operator: Keyword,
    pub left: TextRange,
    pub steps: std::ops::Range<usize>,
}

/// A `return`, `break` or `continue`.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Jump {
    pub exit: Exit,
    /// The loop label that it names, without the quote.
    pub label: Option<String>,
    /// The innermost block around it.
    pub block: usize,
    /// The block whose remaining steps it skips: a loop, a closure, or 0 for the function.
    pub target: usize,
    /// The index of the first step after it.
    pub next_step: usize,
    /// The innermost `cfg` condition that it depends on and its function does not.
    pub condition: Option<ConditionId>,
}

/// Code that may skip the rest of a block.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct EarlyExit {
    pub kind: ExitKind,
    /// As for a [`Jump`].
    pub block: usize,
    pub target: usize,
    pub next_step: usize,
}

/// What decides whether an [`EarlyExit`] is taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum ExitKind {
    /// The blocks around it alone.
    Jump,
    /// The operand of `?`.
    QuestionMark,
    /// Something that the outline lacks, such as the body of `ensure!`.
    Hidden,
}

/// The invocation of a macro, which may make a span without being a step.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MacroCall {
    pub line: u32,
    pub block: usize,
    /// The indices of the first step and of the first early exit after its name.
    pub next_step: usize,
    pub next_exit: usize,
}

/// A `for` loop that receives from a channel.
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ChannelLoop {
    /// The block around it.
    pub block: usize,
    /// The type of the items.
    pub item: String,
}

/// The keyword of a [`Jump`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Exit {
    Return,
    Break,
    Continue,
}

/// When the steps of a block run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum BlockKind {
    /// As part of the enclosing block, under no condition worth showing.
    #[default]
    Inline,
    /// If this condition holds.
    If(TextRange),
    /// If the condition of this `else if` holds.
    ElseIf(TextRange),
    /// If this condition does not hold: the block is the condition of the `else if` that follows.
    ElseIfTest(TextRange),
    /// If this condition does not hold.
    Else(TextRange),
    /// Before an arm is chosen: the block is the `if` guard of this pattern.
    ArmTest(TextRange),
    /// If this pattern matches.
    Arm(TextRange),
    /// Repeatedly, in the loop with this header.
    Loop(TextRange),
    /// When the function that receives the closure calls it.
    Closure,
    /// As for a closure: the block is a function that is passed by name.
    FunctionArgument,
    /// Later: the closure is boxed or stored.
    Callback,
    /// In another task or thread.
    Spawn,
    /// Concurrently, until one arm of a `select!` is ready.
    Select,
    /// Concurrently, until all futures of a `join!` are ready.
    Join,
}

/// A call, the construction of a value, or the use of a field.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct Step {
    pub kind: StepKind,
    pub block: usize,
    pub line: u32,
    pub context: StepContext,
    /// The field or variable that a method is called on.
    pub receiver: Option<String>,
}

impl Step {
    /// Whether it only uses a field, and neither calls nor builds anything.
    pub fn is_field(&self) -> bool {
        matches!(self.kind, StepKind::Field { .. })
    }
}

/// The context of a step within its function.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct StepContext {
    /// It is part of an `if` condition or a `match` scrutinee.
    pub decides: bool,
    /// The receiver or an argument mentions a parameter of the enclosing function.
    pub passes_input: bool,
    /// The receiver is `self` or one of its fields.
    pub is_on_self: bool,
    /// It is an argument of a logging or formatting macro, or the message of an assertion.
    pub is_logging: bool,
    /// It updates a metric, or computes the value for one.
    pub is_metric: bool,
    /// It comes from the body of a `macro_rules!` macro.
    pub is_expanded: bool,
    /// The innermost `cfg` condition that it depends on and its function does not.
    pub condition: Option<ConditionId>,
    /// It is within a future of `.await`, `select!` or `join!`, and in no closure or async block of that.
    pub is_awaited: bool,
    /// It calls an `async fn`.
    pub is_async: bool,
    /// It names a function without calling it.
    pub is_reference: bool,
    /// The number of its statement within the function.
    pub statement: u32,
    /// The operator, `&&` or `||`, whose right operand it is in.
    #[serde(deserialize_with = "keywords::optional")]
    pub short_circuit: Option<Keyword>,
    /// For a call through a trait: the step of the first implementation that the same call may run.
    pub dispatch: Option<usize>,
    /// The type that is `Self` in the callee.
    pub self_type: SelfType,
}

/// What a call site says about the type that is `Self` in the callee.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub enum SelfType {
    /// Nothing.
    #[default]
    Unknown,
    /// It is `Self` of the caller, which is a provided method of a trait.
    Inherited,
    /// It is this type of the source.
    Known(NameId),
}

/// The kind of a step.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum StepKind {
    /// Calls or names a function of the source; `declared` is the trait method of a dynamic call.
    Call { to: usize, declared: Option<usize>, is_by_name: bool },
    /// Calls a function outside the source, or one that could not be resolved.
    Boundary(Box<Boundary>),
    /// Builds a struct or a variant.
    Build(NameId),
    /// Uses a field of a struct of the source.
    Field { id: NameId, access: Access },
    /// Passes a value of this type to a channel outside the source.
    Send(NameId),
    /// Calls a function value that is not a parameter.
    Invoke,
    /// Calls a function value that is a parameter.
    InvokeParameter,
    /// Creates the closure with this block index.
    Closure(usize),
    /// A call that a SCIP index has shown not to exist.
    Retracted,
}

/// The callee of a call that leaves the source.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Boundary {
    /// Its type, trait or module, if known.
    pub owner: Option<String>,
    /// The field or variable that it is called on.
    pub receiver: Option<String>,
    pub name: String,
    pub is_method: bool,
    pub has_arguments: bool,
    /// It may be a function of the source: the receiver's type is unknown, or the path does not
    /// resolve.
    pub is_unresolved: bool,
    /// For a method of either end of a channel: the type of its items, if that is known.
    pub channel: Option<String>,
}

/// The name of the step that awaits a value, such as a reply or the handle of a task, and not a call.
pub(crate) const AWAIT: &str = "await";

impl Boundary {
    /// Whether it waits for a reply, a join or a notification. `join` of a path or of strings has an argument.
    pub fn is_wait(&self) -> bool {
        match self.name.as_str() {
            AWAIT => true,
            "join" | "join_next" | "notified" => self.is_method && !self.has_arguments,
            _ => false,
        }
    }
}

/// A range of source text, as lines from 1 and columns in characters from 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct TextRange {
    pub start: (u32, u32),
    pub end: (u32, u32),
}

impl TextRange {
    /// Returns the range between two positions.
    pub(super) fn new(start: proc_macro2::LineColumn, end: proc_macro2::LineColumn) -> TextRange {
        let position = |at: proc_macro2::LineColumn| (at.line as u32, at.column as u32);
        TextRange { start: position(start), end: position(end) }
    }
}
