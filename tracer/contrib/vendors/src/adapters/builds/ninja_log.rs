//! Reads `.ninja_log`, to which each build appends one line per output file: the command's start
//! and end in milliseconds since the start of the build, and the file's mtime.

use raftlens_formats::internal::format::{Builder, Chunk, InputPrefix, Reader, advance_by_lines};
use raftlens_model::internal::fault::Parsed;

use super::{Step, add_build};

const MILLI_NS: u64 = 1_000_000;

/// Returns whether the input has the header of a Ninja log.
pub(crate) fn recognizes(input: &InputPrefix<'_>) -> bool {
    input.text.starts_with(b"# ninja log v")
}

/// Reader for the builds in a Ninja log.
#[derive(Default)]
pub(crate) struct NinjaLog {
    steps: Vec<Step>,
    /// The last step's command. A command with several outputs has a line for each.
    command: String,
    /// Start of the build, in nanoseconds since 1970.
    begun_ns: Option<u64>,
}

impl Reader for NinjaLog {
    fn advance(
        &mut self,
        chunk: Chunk<'_>,
        builder: &mut Builder,
        max_spans: usize,
    ) -> (usize, Parsed<()>) {
        advance_by_lines(chunk, builder, max_spans, |line, builder| self.line(line, builder))
    }

    fn end(&mut self, rest: Chunk<'_>, builder: &mut Builder) -> Parsed<()> {
        self.line(rest.bytes, builder);
        Ok(())
    }

    fn finish(&mut self, builder: &mut Builder) {
        // Next to dated builds, zero would mean a missing start.
        add_build(
            "ninja",
            self.begun_ns.take().unwrap_or(1),
            std::mem::take(&mut self.steps),
            builder,
        );
    }
}

impl NinjaLog {
    fn line(&mut self, line: &[u8], builder: &mut Builder) {
        let text = String::from_utf8_lossy(line);
        let mut cells = text.trim_end().split('\t');
        let mut number = || cells.next().and_then(|cell| cell.parse::<u64>().ok());
        let (Some(start_ms), Some(end_ms), Some(written)) = (number(), number(), number()) else {
            builder.notices.no_spans +=
                usize::from(!text.starts_with('#') && !text.trim().is_empty());
            return;
        };
        let (name, command) = (cells.next().unwrap_or_default(), cells.next().unwrap_or_default());
        let step = Step {
            name: name.to_owned(),
            start_ns: start_ms.saturating_mul(MILLI_NS),
            end_ns: end_ms.saturating_mul(MILLI_NS),
            attributes: Vec::new(),
        };
        let last = self.steps.last();
        // Lines are written when commands end.
        if last.is_some_and(|last| last.end_ns > step.end_ns) {
            self.finish(builder);
        } else if last.is_some_and(|last| last.start_ns == step.start_ns) && self.command == command
        {
            return;
        }
        // Old versions store seconds there, or nothing.
        const FIRST_NS: u64 = 1_000_000_000_000_000_000;
        if self.begun_ns.is_none() && written > FIRST_NS {
            self.begun_ns = Some(written.saturating_sub(step.end_ns));
        }
        command.clone_into(&mut self.command);
        self.steps.push(step);
    }
}
