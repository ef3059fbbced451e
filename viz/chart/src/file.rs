//! Writes a chart in the format of its file's extension.

use std::io::{self, Write as _};
use std::path::Path;

use raftlens_formats::internal::export::write_atomically;
use raftlens_graph::{DrawError, DrawOptions, FlowGraph, Format, draw};
use thiserror::Error;

use crate::stored::CallList;

/// The reason that a chart has no file.
#[derive(Debug, Error)]
pub(crate) enum FileError {
    #[error("its extension must be svg, dot or mmd, or png or pdf with the feature of that name")]
    Extension,
    #[error(transparent)]
    Draw(#[from] DrawError),
    #[cfg(feature = "png")]
    #[error(transparent)]
    Picture(#[from] raftlens_graph::PictureError),
    #[cfg(feature = "pdf")]
    #[error("its PDF has no cross-reference table, for a defect in raftlens; please report it")]
    NoPdfTrailer,
    #[error(transparent)]
    Write(#[from] io::Error),
}

/// The format of a file.
#[derive(Clone, Copy)]
pub(crate) enum Kind {
    Text(Format),
    #[cfg(feature = "png")]
    Png,
    #[cfg(feature = "pdf")]
    Pdf,
}

impl Kind {
    pub(crate) fn of(path: &Path) -> Result<Kind, FileError> {
        let extension = path.extension().unwrap_or_default().to_ascii_lowercase();
        match extension.to_str() {
            Some("svg") => Ok(Kind::Text(Format::Svg)),
            Some("dot" | "gv") => Ok(Kind::Text(Format::Dot)),
            Some("mmd") => Ok(Kind::Text(Format::Mermaid)),
            #[cfg(feature = "png")]
            Some("png") => Ok(Kind::Png),
            #[cfg(feature = "pdf")]
            Some("pdf") => Ok(Kind::Pdf),
            _ => Err(FileError::Extension),
        }
    }
}

/// Returns the content of a chart's file.
pub(crate) fn render(graph: &FlowGraph, path: &Path) -> Result<Vec<u8>, FileError> {
    let text = |format| draw(graph, &DrawOptions { format, ..DrawOptions::default() });
    Ok(match Kind::of(path)? {
        Kind::Text(format) => text(format)?.into_bytes(),
        #[cfg(feature = "png")]
        Kind::Png => raftlens_graph::png(&text(Format::Svg)?, &Default::default())?.bytes,
        #[cfg(feature = "pdf")]
        Kind::Pdf => raftlens_graph::pdf(&text(Format::Svg)?, &Default::default())?.bytes,
    })
}

/// The same for a test, with the list of its calls. A PNG or PDF then also has the SVG, whose calls no later
/// layout changes.
pub(crate) fn render_with_calls(
    graph: &FlowGraph,
    calls: &CallList,
    path: &Path,
) -> Result<Vec<u8>, FileError> {
    let text = |format| -> Result<String, DrawError> {
        let chart = draw(graph, &DrawOptions { format, ..DrawOptions::default() })?;
        Ok(calls.append_to(chart, format))
    };
    Ok(match Kind::of(path)? {
        Kind::Text(format) => text(format)?.into_bytes(),
        #[cfg(feature = "png")]
        Kind::Png => crate::stored::embedded::in_png(&render(graph, path)?, &text(Format::Svg)?),
        #[cfg(feature = "pdf")]
        Kind::Pdf => crate::stored::embedded::in_pdf(&render(graph, path)?, &text(Format::Svg)?)
            .ok_or(FileError::NoPdfTrailer)?,
    })
}

/// Replaces a file at once, so that a viewer never reads half of it.
pub(crate) fn write(path: &Path, content: &[u8]) -> Result<(), FileError> {
    create_directory(path)?;
    Ok(write_atomically(path, |output| output.write_all(content))?)
}

/// Creates the directory of a file.
pub(crate) fn create_directory(path: &Path) -> io::Result<()> {
    path.parent().map_or(Ok(()), std::fs::create_dir_all)
}
