//! The recorder's memory: a preallocated pool of fixed-size blocks, and the encoding of their
//! entries. `make loom` model-checks every interleaving of these files.

pub(crate) mod address;
pub(crate) mod block;
pub(crate) mod blocks;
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
