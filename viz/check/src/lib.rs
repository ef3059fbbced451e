//! Compares a hand-written chart with source code and spans, for `raftlens check`, and adds its figures, for
//! `raftlens draw --chart`.
//!
//! Each node and edge is confirmed, contradicted or unknown. Absence is not evidence: a step or a call without a
//! span is unknown. So is a call that the source reader cannot resolve, and a name that unread code may define.
//!
//! | step | where |
//! |---|---|
//! | read DOT, Mermaid or Markdown into one model | `read/`, `model.rs` |
//! | list the names that a node may stand for | `names.rs` |
//! | find those names, and the calls between them | `evidence/` |
//! | judge each node and edge | `verdicts.rs`, with `paths.rs` |
//! | find the calls and steps that it omits | `undrawn.rs` |
//! | word the results | `findings.rs` |
//! | add the figures to the author's text, or to a picture | `figures.rs`, `picture.rs`, `logged.rs` |
//! | fix a DOT file, and join several charts | `check/`, `merge.rs` |

#![forbid(unsafe_code)]

mod check;
mod evidence;
mod figures;
mod findings;
#[doc(hidden)]
pub mod internal;
mod logged;
mod merge;
mod model;
mod names;
mod paths;
mod picture;
mod read;
mod undrawn;
mod verdicts;

use evidence::code::is_same_file;
use findings::Findings;
use model::WrittenChart;
use names::{code_name, last_segment};
use picture::mark;
use read::ChartLanguage;
