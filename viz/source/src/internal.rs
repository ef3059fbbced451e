//! What the other crates of raftlens share. It may change in any release.

pub mod aliases {
    pub use crate::aliases::{Alias, Target};
}

pub mod cache {
    pub use crate::cache::Cache;
}

pub mod cfg {
    pub use crate::cfg::ConditionId;
}

pub mod data_flow {
    pub use crate::data_flow::{Access, Flag, Flow, Input, Origin};
}

pub mod execution_order {
    pub use crate::execution_order::Runner;
}

pub mod generators {
    pub use crate::generators::DERIVED_METHODS;
}

pub mod naming {
    pub use crate::naming::{
        gives_access, is_accessor, is_channel, is_conversion_trait, is_encoding, is_error_function,
        is_error_type, is_handler, is_io, is_lock, is_logger, is_metric, is_mutation, is_plain_std,
        is_scheduling, is_send, is_storage, is_test_double, puts_value, removes_value, takes_value,
        words,
    };
}

pub mod outline {
    pub use crate::outline::{
        Block, BlockKind, Boundary, EarlyExit, Exit, ExitKind, Jump, MacroCall, NameId, Outline,
        Outlines, SelfType, ShortCircuit, Step, StepContext, StepKind, TextRange,
    };
}

pub mod read {
    pub use crate::read::{Source, read};
}

pub mod std_names {
    pub use crate::std_names::is_std;
}

pub mod std_types {
    pub use crate::std_types::is_builder_setter;
}
