//! Stand-ins for the subcommands of features that are turned off.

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
                Err(crate::args::without::missing($feature))
            }
        }
    };
}

subcommand!(check, CheckArgs, "source", crate::input::input_options::InputOptions);
subcommand!(mdbook, MdbookArgs, "source", crate::input::input_options::InputOptions);
subcommand!(record, RecordArgs, "net");
subcommand!(sim, SimArgs, "sim");
subcommand!(view, ViewArgs, "net", crate::input::input_options::InputOptions);
