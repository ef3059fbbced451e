//! The memory that traces are recorded into: blocks of fixed size from a fixed pool, their cells, and
//! what is written there. `make loom` tries every interleaving of these files.

pub(crate) mod address;
pub(crate) mod block;
pub(crate) mod claim;
pub(crate) mod copy;
pub(crate) mod entry;
pub(crate) mod fields;
pub(crate) mod lease;
pub(crate) mod pool;
pub(crate) mod read_fields;
pub(crate) mod scratch;
pub(crate) mod sync;
pub(crate) mod thread;
