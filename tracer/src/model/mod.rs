//! What all of the crate speaks of: spans and how they hang together, their names and their attributes.
//!
//! `spans.rs` is the data, `view` what is looked at of it, whatever form it has; `assemble.rs` puts spans
//! together. `wait_state.rs`, `store_step.rs` and `happening.rs` are the words for what holds a request or a node up.

pub mod assemble;
pub(crate) mod buckets;
pub(crate) mod called_names;
pub(crate) mod context;
pub mod conventions;
pub(crate) mod duration;
mod happening;
pub(crate) mod joined_sets;
pub mod normalize;
pub mod operation_names;
pub(crate) mod parents;
pub mod redact;
pub(crate) mod remembered;
pub(crate) mod resource_numbers;
pub(crate) mod shared_ids;
mod spans;
pub(crate) mod static_texts;
mod store_step;
pub mod view;
pub mod wait_state;

pub use happening::Happening;
pub use spans::*;
pub(crate) use store_step::StoreStep;
pub use wait_state::WaitState;
