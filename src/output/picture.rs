//! Diagram output: the options shared by all drawing subcommands, and writing the file.

use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};

use anyhow::{Result, bail};
use clap::{Args, ValueEnum};
use raftlens_render::internal::{Previous, interactive};
use raftlens_views::internal::incident::Incident;
use raftlens_viz::sequence::{self, Sequence};
use raftlens_viz::{Direction, DrawOptions, Engine, FlowGraph, Format, Heat, draw};

use crate::args::help;
use crate::args::usage::Usage;
use crate::output::{self, note};

/// Output and appearance options of a chart.
#[derive(Debug, Args)]
pub(crate) struct PictureArgs {
    /// Output file; `-` for standard output. The extension selects the format.
    #[arg(short, long, value_name = "FILE", default_value = "-", help_heading = help::OUTPUT)]
    pub(crate) output: String,
    /// Output format, if the extension does not select it.
    #[arg(short, long, help_heading = help::OUTPUT)]
    pub(crate) format: Option<FormatArg>,
    #[command(flatten)]
    pub(crate) appearance: AppearanceArgs,
}

/// The options of a chart that do not say where it is written.
#[derive(Clone, Debug, Default, Args)]
pub(crate) struct AppearanceArgs {
    /// Layout engine.
    #[arg(long, default_value = "embedded", help_heading = help::APPEARANCE)]
    pub(crate) layout: LayoutArg,
    /// Direction of the edges, also as LR, TB, RL or BT. The default is whichever fits a screen
    /// better.
    #[arg(long, ignore_case = true, help_heading = help::APPEARANCE)]
    pub(crate) direction: Option<DirectionArg>,
    /// Target aspect ratio, such as 16:9 or 1.78.
    #[arg(long, value_name = "W:H|RATIO", value_parser = parse_aspect, help_heading = help::APPEARANCE)]
    pub(crate) aspect: Option<f64>,
    /// Title of the chart.
    #[arg(long, help_heading = help::APPEARANCE)]
    pub(crate) title: Option<String>,
    /// URL template for links to the code, with {file} and {line}.
    #[arg(long, value_name = "TEMPLATE", help_heading = help::OUTPUT)]
    pub(crate) source_url: Option<String>,
    /// Write an SVG without the search and zoom script.
    #[arg(long, help_heading = help::OUTPUT)]
    pub(crate) no_script: bool,
    /// Scale of a PNG (default 2) or PDF (default 1) relative to the SVG.
    #[arg(long, value_name = "FACTOR", help_heading = help::OUTPUT)]
    pub(crate) scale: Option<f64>,
}

/// The file format of a diagram.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum FormatArg {
    Svg,
    Png,
    Pdf,
    Dot,
    #[value(alias = "mmd")]
    Mermaid,
    LayoutJson,
}

/// The layout engine.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, ValueEnum)]
pub(crate) enum LayoutArg {
    /// Built in.
    #[default]
    Embedded,
    /// Graphviz, which must be installed.
    Dot,
}

/// The rank direction, with the names that D2 and Graphviz use.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum DirectionArg {
    #[value(alias = "LR")]
    Right,
    #[value(aliases = ["TB", "TD"])]
    Down,
    #[value(alias = "RL")]
    Left,
    #[value(alias = "BT")]
    Up,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub(crate) enum HeatArg {
    None,
    Count,
    P50,
    P99,
    Share,
}

impl From<HeatArg> for Heat {
    fn from(heat: HeatArg) -> Heat {
        match heat {
            HeatArg::None => Heat::None,
            HeatArg::Count => Heat::Count,
            HeatArg::P50 => Heat::P50,
            HeatArg::P99 => Heat::P99,
            HeatArg::Share => Heat::Share,
        }
    }
}

impl From<DirectionArg> for Direction {
    fn from(direction: DirectionArg) -> Direction {
        match direction {
            DirectionArg::Right => Direction::LeftRight,
            DirectionArg::Down => Direction::TopDown,
            DirectionArg::Left => Direction::RightLeft,
            DirectionArg::Up => Direction::BottomUp,
        }
    }
}

impl From<LayoutArg> for Engine {
    fn from(layout: LayoutArg) -> Engine {
        match layout {
            LayoutArg::Embedded => Engine::Embedded,
            LayoutArg::Dot => Engine::Dot,
        }
    }
}

impl PictureArgs {
    /// Default options with this output path.
    pub(crate) fn to(output: &str) -> PictureArgs {
        PictureArgs {
            output: output.to_owned(),
            format: None,
            appearance: AppearanceArgs::default(),
        }
    }

    /// Applies `--direction` to `graph`.
    pub(crate) fn apply_direction(&self, graph: &mut FlowGraph) {
        if let Some(direction) = self.appearance.direction {
            graph.set_direction(direction.into());
        }
    }

    /// Rejects invalid option combinations before any file is read.
    pub(crate) fn check(&self, has_previous: bool) -> Result<()> {
        let format = self.picture_format()?;
        if format.is_binary() && self.output == "-" && std::io::stdout().is_terminal() {
            bail!(Usage("binary output is not written to a terminal: pass a file to -o".into()));
        }
        if let Some(scale) = self.appearance.scale {
            if !format.is_binary() {
                bail!(Usage("--scale is for PNG and PDF: use -f png, or -o FILE.png".into()));
            }
            if !(0.1..=100.0).contains(&scale) {
                bail!(Usage(format!(
                    "--scale {scale}: expected a number from 0.1 to 100, such as 2"
                )));
            }
        }
        let hints = [("--previous", has_previous), ("--aspect", self.appearance.aspect.is_some())];
        let Some((option, _)) = hints.iter().find(|(_, is_given)| *is_given) else {
            return Ok(());
        };
        // These options would have no effect.
        let reason = match (format.text(), self.appearance.layout) {
            (Format::Dot | Format::Mermaid, _) => "DOT and Mermaid output have no coordinates",
            (_, LayoutArg::Dot) => "requires `--layout embedded`",
            (Format::Svg | Format::LayoutJson, LayoutArg::Embedded) => return Ok(()),
        };
        Err(Usage(format!("{option}: {reason}")).into())
    }

    /// Draws `graph` and writes it in the selected format.
    pub(crate) fn write(
        &self,
        graph: &FlowGraph,
        heat: Heat,
        previous: Option<Previous>,
    ) -> Result<()> {
        self.write_to(&self.output, graph, heat, previous)
    }

    /// Like [`PictureArgs::write`], but to another path.
    pub(crate) fn write_to(
        &self,
        output: &str,
        graph: &FlowGraph,
        heat: Heat,
        previous: Option<Previous>,
    ) -> Result<()> {
        output::write_and_report(output, &self.encode(output, graph, heat, previous)?)
    }

    /// Draws `graph` in the format of the file `output`.
    pub(crate) fn encode(
        &self,
        output: &str,
        graph: &FlowGraph,
        heat: Heat,
        previous: Option<Previous>,
    ) -> Result<Vec<u8>> {
        let format = self.format_of(output)?;
        let options = DrawOptions {
            format: format.text(),
            engine: self.appearance.layout.into(),
            source_url: self.appearance.source_url.clone(),
            heat,
            previous,
            aspect: self.appearance.aspect,
        };
        let mut oriented = None;
        if self.appearance.direction.is_some() {
            self.apply_direction(oriented.insert(graph.clone()));
        }
        let text = draw(oriented.as_ref().unwrap_or(graph), &options)?;
        let bytes = match format {
            FormatArg::Png | FormatArg::Pdf => self.render(&text, format)?,
            FormatArg::Svg if !self.appearance.no_script => interactive(&text).into_bytes(),
            FormatArg::Svg | FormatArg::Dot | FormatArg::Mermaid | FormatArg::LayoutJson => {
                text.into_bytes()
            }
        };
        Ok(bytes)
    }

    /// Like [`PictureArgs::check`], for a sequence diagram.
    pub(crate) fn check_sequence(&self) -> Result<()> {
        let format = self.format_of(&self.output);
        if matches!(format, Err(_) | Ok(FormatArg::Dot | FormatArg::LayoutJson)) {
            let output = &self.output;
            bail!(Usage(format!(
                "-o {output}: a sequence diagram is written as .svg, .png, .pdf or .mmd"
            )));
        }
        self.check(false)
    }

    /// Writes a sequence diagram in the selected format.
    pub(crate) fn write_sequence(&self, mut diagram: Sequence) -> Result<()> {
        if let Some(title) = &self.appearance.title {
            diagram.title.clone_from(title);
        }
        let bytes = match self.format_of(&self.output)? {
            FormatArg::Mermaid => sequence::mermaid(&diagram).into_bytes(),
            format if format.is_binary() => self.render(&sequence::svg(&diagram), format)?,
            _ => sequence::svg(&diagram).into_bytes(),
        };
        output::write_and_report(&self.output, &bytes)
    }

    /// Writes an incident timeline as SVG, PNG or PDF.
    pub(crate) fn write_timeline(&self, incident: &Incident) -> Result<()> {
        self.write_svg("a timeline", raftlens_viz::internal::incident_svg(incident))
    }

    /// Writes a picture that has no other form than its SVG. `what` names it in an error.
    pub(crate) fn write_svg(&self, what: &str, svg: String) -> Result<()> {
        let bytes = match self.format_of(&self.output)? {
            FormatArg::Svg => svg.into_bytes(),
            format if format.is_binary() => self.render(&svg, format)?,
            _ => bail!(Usage(format!("{what} is written as .svg, .png or .pdf"))),
        };
        output::write_and_report(&self.output, &bytes)
    }

    /// Renders an SVG as PNG or PDF.
    #[cfg(feature = "pictures")]
    fn render(&self, svg: &str, format: FormatArg) -> Result<Vec<u8>> {
        use raftlens_viz::{PictureOptions, pdf, png};

        let options = PictureOptions { scale: self.appearance.scale, ..PictureOptions::default() };
        let picture =
            if format == FormatArg::Png { png(svg, &options) } else { pdf(svg, &options) }?;
        for note in &picture.notes {
            note!("{note}");
        }
        Ok(picture.bytes)
    }

    #[cfg(not(feature = "pictures"))]
    fn render(&self, _: &str, _: FormatArg) -> Result<Vec<u8>> {
        Err(crate::args::without::missing("pictures"))
    }

    /// Whether the output is a directory for several diagrams.
    pub(crate) fn is_dir(&self) -> bool {
        self.output.ends_with(['/', std::path::MAIN_SEPARATOR]) || Path::new(&self.output).is_dir()
    }

    /// File extension for diagrams in the output directory.
    pub(crate) fn extension(&self) -> &'static str {
        match self.format {
            None | Some(FormatArg::Svg) => "svg",
            Some(FormatArg::Png) => "png",
            Some(FormatArg::Pdf) => "pdf",
            Some(FormatArg::Dot) => "dot",
            Some(FormatArg::Mermaid) => "mmd",
            Some(FormatArg::LayoutJson) => "json",
        }
    }

    pub(crate) fn picture_format(&self) -> Result<FormatArg> {
        if self.is_dir() {
            return Ok(self.format.unwrap_or(FormatArg::Svg));
        }
        self.format_of(&self.output)
    }

    fn format_of(&self, output: &str) -> Result<FormatArg> {
        let extension = Path::new(output).extension().and_then(|extension| extension.to_str());
        Ok(match (self.format, extension) {
            (Some(format), _) => format,
            (None, Some("svg")) => FormatArg::Svg,
            (None, Some("png")) => FormatArg::Png,
            (None, Some("pdf")) => FormatArg::Pdf,
            (None, Some("dot" | "gv")) => FormatArg::Dot,
            (None, Some("mmd" | "mermaid")) => FormatArg::Mermaid,
            (None, _) if output == "-" => FormatArg::Svg,
            (None, _) => {
                let message = format!(
                    "-o {output}: unknown file extension: use .svg, .png, .pdf, .dot or .mmd, or pass -f with a picture format"
                );
                return Err(Usage(message).into());
            }
        })
    }
}

impl FormatArg {
    /// The intermediate text format; PNG and PDF are rendered from SVG.
    fn text(self) -> Format {
        match self {
            FormatArg::Svg | FormatArg::Png | FormatArg::Pdf => Format::Svg,
            FormatArg::Dot => Format::Dot,
            FormatArg::Mermaid => Format::Mermaid,
            FormatArg::LayoutJson => Format::LayoutJson,
        }
    }

    /// Whether the format is binary.
    fn is_binary(self) -> bool {
        matches!(self, FormatArg::Png | FormatArg::Pdf)
    }
}

/// Writes a graph as DOT and as SVG, and returns the paths of both files.
pub(crate) fn write_dot_and_svg(
    graph: &FlowGraph,
    options: &DrawOptions,
    path: &Path,
) -> Result<Vec<PathBuf>> {
    let mut written = Vec::new();
    for (extension, format) in [("dot", Format::Dot), ("svg", Format::Svg)] {
        let path = path.with_extension(extension);
        let text = draw(graph, &DrawOptions { format, ..options.clone() })?;
        // These files are opened directly in a browser.
        let text = if format == Format::Svg { interactive(&text) } else { text };
        output::file::write(&path, &text)?;
        written.push(path);
    }
    Ok(written)
}

/// Sanitizes a name into a portable file name.
pub(crate) fn file_name(name: &str) -> String {
    /// Maximum length of a file name stem, in characters.
    const MAX_CHARS: usize = 80;
    let is_plain = |character: char| character.is_alphanumeric() || matches!(character, '-' | '_');
    let plain: String =
        name.chars().map(|character| if is_plain(character) { character } else { '_' }).collect();
    let parts: Vec<&str> = plain.split('_').filter(|part| !part.is_empty()).collect();
    let short: String = parts.join("_").chars().take(MAX_CHARS).collect();
    if short.is_empty() { "chart".to_owned() } else { short }
}

/// Parses `W:H` or a ratio. Beyond 1000:1 a diagram would be illegible.
pub(crate) fn parse_aspect(text: &str) -> Result<f64, String> {
    let number = |text: &str| text.trim().parse::<f64>().ok().filter(|value| *value > 0.0);
    let ratio = match text.split_once(':') {
        Some((width, height)) => number(width).zip(number(height)).map(|(w, h)| w / h),
        None => number(text),
    };
    let ratio = ratio.filter(|ratio| (0.001..=1000.0).contains(ratio));
    ratio.ok_or_else(|| "expected W:H such as 16:9, or a ratio from 0.001 to 1000".to_owned())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn operations_name_their_files() {
        assert_eq!(file_name("GET /product/*"), "GET_product");
        assert_eq!(file_name("../../etc/passwd"), "etc_passwd");
        assert_eq!(file_name("/"), "chart");
    }
}
