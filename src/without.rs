//! Stand-ins for the modules of features that are turned off. Each says which feature is missing.

use crate::usage::Usage;

/// Returns the error for a request that needs `feature`.
pub(crate) fn missing(feature: &str) -> anyhow::Error {
    let advice = "install the complete command with `cargo install --path .`";
    Usage(format!("this raftlens was built without the feature `{feature}`; {advice}")).into()
}

/// Defines the module of a subcommand that accepts any arguments and fails.
macro_rules! subcommand {
    ($module:ident, $args:ident, $feature:literal $(, $options:ty)?) => {
        #[cfg(not(feature = $feature))]
        pub(crate) mod $module {
            #[derive(Debug, clap::Args)]
            pub(crate) struct $args {
                #[arg(hide = true, allow_hyphen_values = true, trailing_var_arg = true)]
                ignored: Vec<String>,
            }

            pub(crate) fn run(_: &$args $(, _: &$options)?) -> anyhow::Result<std::process::ExitCode> {
                Err(super::missing($feature))
            }
        }
    };
}

subcommand!(check, CheckArgs, "source", crate::input_options::InputOptions);
subcommand!(mdbook, MdbookArgs, "source", crate::input_options::InputOptions);
subcommand!(record, RecordArgs, "net");
subcommand!(sim, SimArgs, "sim");
subcommand!(view, ViewArgs, "net", crate::input_options::InputOptions);
