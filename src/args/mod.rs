//! The parts of the command line that all subcommands share: help, value types and usage errors.

pub(crate) mod byte_size;
pub(crate) mod feature_args;
pub(crate) mod help;
#[cfg(all(test, feature = "net", feature = "sim", feature = "source"))]
mod options_page;
pub(crate) mod usage;
#[cfg(not(all(
    feature = "net",
    feature = "pictures",
    feature = "services",
    feature = "sim",
    feature = "source"
)))]
pub(crate) mod without;
