//! Outlines: the calls of each function body in evaluation order, with the branches and closures
//! around them. A call-flow chart needs this in addition to the call graph.

use std::collections::{BTreeSet, HashMap};
use std::sync::Arc;

use super::aliases::Alias;
use super::cfg::{Condition, ConditionId};

/// Index in [`SourceGraph::names`](super::SourceGraph::names): a type, a variant or a field.
pub(super) type NameId = usize;

/// The outlines of all functions, and the data types that they refer to.
#[derive(Clone, Debug, Default)]
pub(super) struct Outlines {
    /// In the order of [`SourceGraph::functions`](super::SourceGraph::functions).
    pub(super) functions: Vec<Outline>,
    /// Structs, enums and variants.
    pub(super) data: HashMap<NameId, DataType>,
    /// Types that are passed to a sending function or are the item type of a channel.
    pub(super) sent: BTreeSet<NameId>,
    /// The item types of the channels in fields and parameters.
    pub(super) channel_items: BTreeSet<NameId>,
    /// The `cfg` conditions that steps and outlines refer to.
    pub(super) conditions: Vec<Condition>,
    /// The paths under which `use` declarations and type definitions make items available.
    pub(super) aliases: Vec<Alias>,
    /// Source text by file, for comments and conditions.
    pub(super) texts: HashMap<Arc<str>, String>,
}

/// A struct, an enum or a variant.
#[derive(Clone, Debug, Default)]
pub(super) struct DataType {
    /// Each field declaration, with the comments and attributes before it.
    pub(super) fields: Vec<TextRange>,
    /// The variants of an enum.
    pub(super) variants: Vec<NameId>,
    /// The enum of a variant.
    pub(super) enum_id: Option<NameId>,
    /// The type of a variant's only field, if the source declares it.
    pub(super) payload: Option<NameId>,
    /// Whether a field holds a closure or a function pointer.
    pub(super) holds_function: bool,
}

/// Signature facts and body of one function.
#[derive(Clone, Debug, Default)]
pub(super) struct Outline {
    /// Nested blocks; block 0 is the body, and a parent precedes its children.
    pub(super) blocks: Vec<Block>,
    /// In evaluation order.
    pub(super) steps: Vec<Step>,
    /// Fields and variants that hold a function and that the body reads or writes.
    pub(super) slots: Vec<NameId>,
    /// Item types of the channels that the body receives from.
    pub(super) receives: Vec<NameId>,
    /// Types of the source in the return type, except the error type of a `Result`.
    pub(super) returns: Vec<NameId>,
    /// The type that an associated function without `self` returns as `Self`.
    pub(super) constructs: Option<NameId>,
    /// The type of `self` or `Self`.
    pub(super) self_type: Option<NameId>,
    /// The type of the first parameter after `self`.
    pub(super) first_input: Option<NameId>,
    /// The text from after the function's name to the end of its body.
    pub(super) definition: TextRange,
    /// The innermost `cfg` condition of the function.
    pub(super) condition: Option<ConditionId>,
    /// Whether the default build lacks the function.
    pub(super) is_in_other_build: bool,
    /// Whether the body has an `.await`.
    pub(super) awaits: bool,
    /// Whether the body receives from a channel, whatever its item type.
    pub(super) has_receiver: bool,
    /// Whether it returns `bool` or an `Option`.
    pub(super) is_predicate: bool,
    /// Whether it returns a plain value: not `()`, `bool` or a `Result`.
    pub(super) returns_value: bool,
    /// Whether it returns an error type itself, not wrapped in a `Result`.
    pub(super) returns_error: bool,
    /// Whether it is a method of one expression without branches, and takes no argument or is named
    /// `get_*` or `set_*`.
    pub(super) has_accessor_shape: bool,
}

impl Outline {
    /// Returns the innermost branch or closure around `block`, itself included; 0 if none.
    pub(super) fn branch(&self, block: usize) -> usize {
        let is_branch = |block: &usize| {
            !matches!(self.blocks[*block].kind, BlockKind::Inline | BlockKind::FunctionArgument)
                || self.blocks[*block].fallback_of.is_some()
        };
        self.ancestors(block).find(is_branch).unwrap_or(0)
    }

    /// Iterates over `block` and the blocks around it, innermost first, without the body.
    pub(super) fn ancestors(&self, block: usize) -> impl Iterator<Item = usize> {
        std::iter::successors(Some(block), |block| Some(self.blocks.get(*block)?.parent))
            .take_while(|block| *block != 0)
    }
}

/// A branch, a loop, a closure or an async block.
#[derive(Clone, Debug, Default)]
pub(super) struct Block {
    pub(super) parent: usize,
    pub(super) kind: BlockKind,
    /// The indices of its steps, including those of inner blocks.
    pub(super) steps: std::ops::Range<usize>,
    pub(super) line: u32,
    /// The variants that its pattern matches.
    pub(super) variants: Vec<NameId>,
    /// Whether it runs only after a failure: an `Err` pattern, or the closure of `map_err`.
    pub(super) is_error_path: bool,
    /// Whether it is an arm that only takes a value out of `Ok`. It ranks like the code after `?`.
    pub(super) is_success_path: bool,
    /// The jump that it ends with, if it is a guard.
    pub(super) exit: Option<Exit>,
    /// For a lazy fallback: the method that receives it, such as `unwrap_or_else`.
    pub(super) fallback_of: Option<&'static str>,
    /// For a closure: the fields and variants that it is stored in.
    pub(super) slots: Vec<NameId>,
    /// For a closure: the function that it is passed to.
    pub(super) passed_to: Option<usize>,
    /// For a closure, a task or a function argument: the step of the first call that receives it.
    pub(super) receiving_step: Option<usize>,
}

/// The jump by which a guard skips the code after it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Exit {
    Return,
    Break,
    Continue,
}

/// When the steps of a block run.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) enum BlockKind {
    /// As part of the enclosing block, under no condition worth showing.
    #[default]
    Inline,
    /// If this condition holds.
    If(TextRange),
    /// If the condition of this `else if` holds.
    ElseIf(TextRange),
    /// If this condition does not hold.
    Else(TextRange),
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
}

/// A call, or the construction of a value.
#[derive(Clone, Debug)]
pub(super) struct Step {
    pub(super) kind: StepKind,
    pub(super) block: usize,
    pub(super) line: u32,
    pub(super) context: StepContext,
}

/// The context of a step within its function.
#[derive(Clone, Copy, Debug, Default)]
pub(super) struct StepContext {
    /// It is part of an `if` condition or a `match` scrutinee.
    pub(super) decides: bool,
    /// The receiver or an argument mentions a parameter of the enclosing function.
    pub(super) passes_input: bool,
    /// The receiver is `self` or one of its fields.
    pub(super) is_on_self: bool,
    /// It is an argument of a logging or formatting macro, or the message of an assertion.
    pub(super) is_logging: bool,
    /// It updates a metric, or computes the value for one.
    pub(super) is_metric: bool,
    /// It comes from the body of a `macro_rules!` macro.
    pub(super) is_expanded: bool,
    /// The innermost `cfg` condition that it depends on and its function does not.
    pub(super) condition: Option<ConditionId>,
    /// It names a function without calling it.
    pub(super) is_reference: bool,
}

/// The kind of a step.
#[derive(Clone, Debug)]
pub(super) enum StepKind {
    /// Calls or names a function of the source; `declared` is the trait method of a dynamic call.
    Call { to: usize, declared: Option<usize>, is_by_name: bool },
    /// Calls a function outside the source, or one that could not be resolved.
    Boundary(Box<Boundary>),
    /// Builds a struct or a variant.
    Build(NameId),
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
#[derive(Clone, Debug, Default)]
pub(super) struct Boundary {
    /// Its type, trait or module, if known.
    pub(super) owner: Option<String>,
    /// The field or variable that it is called on.
    pub(super) receiver: Option<String>,
    pub(super) name: String,
    pub(super) is_method: bool,
    pub(super) has_arguments: bool,
    /// It may be a function of the source: the receiver's type is unknown, or the path does not
    /// resolve.
    pub(super) is_unresolved: bool,
}

/// A range of source text, as lines from 1 and columns in characters from 0.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct TextRange {
    pub(super) start: (u32, u32),
    pub(super) end: (u32, u32),
}

impl TextRange {
    /// Returns the range between two positions.
    pub(super) fn new(start: proc_macro2::LineColumn, end: proc_macro2::LineColumn) -> TextRange {
        let position = |at: proc_macro2::LineColumn| (at.line as u32, at.column as u32);
        TextRange { start: position(start), end: position(end) }
    }
}
