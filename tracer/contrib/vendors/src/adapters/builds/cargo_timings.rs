//! Reads the HTML report of `cargo build --timings`, which embeds its data as JSON.

use raftlens_formats::internal::format::{
    Builder, Chunk, InputPrefix, LenientParser, Reader, Unit,
};
use raftlens_model::internal::fault::{Fault, Parsed};
use raftlens_model::{Attribute, Value, find};

use super::{Step, add_build};

/// The text before the list of compilation units.
const UNITS: &[u8] = b"const UNIT_DATA = ";

/// Returns whether the input is a Cargo timings report.
pub(crate) fn recognizes(input: &InputPrefix<'_>) -> bool {
    input.text.first() == Some(&b'<') && memchr::memmem::find(input.text, UNITS).is_some()
}

/// Reads the page as a whole.
pub(crate) struct CargoTimings;

impl Reader for CargoTimings {
    fn advance(&mut self, chunk: Chunk<'_>, _: &mut Builder, _: usize) -> (usize, Parsed<()>) {
        (0, Err(Fault::cut(chunk.bytes.len())))
    }

    fn end(&mut self, rest: Chunk<'_>, builder: &mut Builder) -> Parsed<()> {
        let begin = memchr::memmem::find(rest.bytes, UNITS).map_or(0, |at| at + UNITS.len());
        let units = LenientParser::new(rest.bytes, begin, &mut builder.interner).value()?;
        let Some(Value::Array(units)) = units else { return Ok(()) };
        let steps = units.iter().filter_map(step).collect();
        add_build("cargo", 0, steps, builder);
        Ok(())
    }
}

fn step(unit: &Value) -> Option<Step> {
    let Value::Map(unit) = unit else { return None };
    let text = |key| find(unit, key).and_then(Value::as_str).unwrap_or_default();
    let time_ns = |key| match find(unit, key)? {
        Value::Int(seconds) => u64::try_from(*seconds).ok().map(|seconds| seconds * 1_000_000_000),
        Value::Double(seconds) => Some(Unit::Seconds.to_ns(*seconds)),
        _ => None,
    };
    let start_ns = time_ns("start")?;
    // The target begins with a space, and is empty for a library.
    let name = format!("{} {}{}", text("name"), text("version"), text("target"));
    let is_flagged = |entry: &&Attribute| matches!(&*entry.key, "mode" | "features" | "rmeta_time");
    Some(Step {
        name: name.trim().to_owned(),
        start_ns,
        end_ns: start_ns.saturating_add(time_ns("duration")?),
        attributes: unit.iter().filter(is_flagged).cloned().collect(),
    })
}
