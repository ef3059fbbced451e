//! Reads the Rust blocks and the `cargo add` lines of the manual and of the examples.

use std::fs;

/// Some code, and the dependencies that its page names for it.
pub(super) struct Listing {
    pub(super) code: String,
    /// The arguments of each `cargo add`.
    pub(super) dependencies: Vec<String>,
}

/// Returns the paths of the files in a directory that have an extension.
pub(super) fn files(directory: &str, extension: &str) -> Vec<String> {
    let paths = fs::read_dir(directory).unwrap().map(|entry| entry.unwrap().path());
    let paths = paths.filter(|path| path.extension().is_some_and(|it| it == extension));

    let mut paths = Vec::from_iter(paths.map(|path| path.to_str().unwrap().to_owned()));
    paths.sort();
    paths
}

/// Returns the blocks of a page in one language, each with the nearest block of `cargo add` lines above it.
pub(super) fn blocks(page: &str, wanted: &str) -> Vec<Listing> {
    let text = fs::read_to_string(page).unwrap();
    let (mut listings, mut dependencies) = (Vec::new(), Vec::new());

    for block in text.split("\n```").skip(1).step_by(2) {
        let (info, code) = block.split_once('\n').unwrap_or_default();
        let language = info.split(',').next().unwrap_or_default();

        if language == wanted {
            listings.push(Listing { code: code.to_owned(), dependencies: dependencies.clone() });
        } else if language == "sh" && code.contains("cargo add ") {
            dependencies = cargo_add_lines(code.lines());
        }
    }
    listings
}

/// Returns a file of `examples/`, whose opening comment names its dependencies.
pub(super) fn example_file(path: &str) -> Listing {
    let code = fs::read_to_string(path).unwrap();
    let dependencies = cargo_add_lines(code.lines().filter_map(|line| line.strip_prefix("//! ")));
    Listing { code, dependencies }
}

fn cargo_add_lines<'a>(lines: impl Iterator<Item = &'a str>) -> Vec<String> {
    let arguments = lines.filter_map(|line| line.strip_prefix("cargo add ")?.split('#').next());
    arguments.map(|arguments| arguments.trim().to_owned()).collect()
}
