//! Cargo's options for selecting features, for the subcommands that read Rust source.

use clap::Args;

use crate::args::help;

#[derive(Debug, Default, Args)]
pub(crate) struct FeatureArgs {
    /// Read only the build with these Cargo features. They are separated by commas or spaces.
    #[arg(short = 'F', long, value_name = "LIST", requires = "source", help_heading = help::IN_SOURCE)]
    pub(crate) features: Vec<String>,
    /// Read only the build with all features.
    #[arg(long, requires = "source", hide_short_help = true, help_heading = help::IN_SOURCE)]
    pub(crate) all_features: bool,
    /// Read only the build without the default features.
    #[arg(long, requires = "source", hide_short_help = true, help_heading = help::IN_SOURCE)]
    pub(crate) no_default_features: bool,
    /// Read only the build for this operating system: linux, macos or windows.
    #[arg(long, value_name = "OS", value_parser = ["linux", "macos", "windows"], hide_possible_values = true)]
    #[arg(requires = "source", hide_short_help = true, help_heading = help::IN_SOURCE)]
    target_os: Option<String>,
}

#[cfg(feature = "source")]
impl FeatureArgs {
    pub(crate) fn selected(&self) -> raftlens_viz::from_source::Features {
        let mut selected = raftlens_viz::from_source::Features::default();
        selected.names.clone_from(&self.features);
        (selected.all, selected.no_default) = (self.all_features, self.no_default_features);
        selected.target_os =
            self.target_os.as_deref().and_then(raftlens_viz::from_source::TargetOs::from_name);
        selected
    }
}
