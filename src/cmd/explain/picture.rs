//! Draws the explained request, as a waterfall or a sequence diagram.

use anyhow::{Result, bail};
use clap::ValueEnum;
use raftlens_model::internal::assemble::Assembly;
use raftlens_tracer::analysis::Analysis;
use raftlens_views::internal::request_view::RequestView;

use super::others::Choice;
use crate::cmd::Usage;
use crate::output::picture::{FormatArg, PictureArgs};

/// The pictures of one request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(super) enum PictureKind {
    /// The spans on a time axis, with the critical path and the largest rows marked.
    Waterfall,
    /// The calls and messages between services or stores.
    Sequence,
}

/// Rejects a picture that the file format cannot hold, before any input is read.
pub(super) fn check(output: &PictureArgs, kind: Option<PictureKind>) -> Result<()> {
    output.check_sequence()?;
    if kind == Some(PictureKind::Waterfall) && output.picture_format()? == FormatArg::Mermaid {
        bail!(Usage("a waterfall is written as .svg, .png or .pdf".into()));
    }
    Ok(())
}

/// Writes the picture of the chosen trace. Returns whether there was anything to draw.
pub(super) fn write(
    output: &PictureArgs,
    kind: Option<PictureKind>,
    (analysis, assembly): (&Analysis, &Assembly<'_>),
    choice: &Choice,
) -> Result<bool> {
    // Within one service there are no messages, and lifelines would be invented.
    let is_mermaid = output.picture_format()? == FormatArg::Mermaid;
    let is_waterfall = match kind {
        Some(kind) => kind == PictureKind::Waterfall,
        None => {
            !is_mermaid
                && choice
                    .trace
                    .is_some_and(|id| RequestView::is_in_one_service(analysis, assembly, id))
        }
    };

    if is_waterfall {
        let Some(mut waterfall) =
            choice.trace.and_then(|id| RequestView::waterfall(analysis, assembly, id))
        else {
            bail!(Usage(
                "--picture waterfall: the finding has no request; use `--picture sequence`".into()
            ));
        };

        // The reason for the choice follows the request and its ID, since the end of a subtitle may be cut.
        waterfall.subtitle.splice(2..2, choice.describe());
        output.write_svg("a waterfall", raftlens_viz::internal::waterfall_svg(&waterfall))?;
        return Ok(true);
    }

    let Some(mut diagram) = RequestView::new(analysis, choice.trace) else { return Ok(false) };
    diagram.note_choice(choice.describe());
    output.write_sequence(diagram)?;
    Ok(true)
}
