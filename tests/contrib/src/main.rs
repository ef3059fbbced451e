//! The `raftlens` command, linked again: Cargo builds a program only for the tests of its own package.

fn main() -> std::process::ExitCode {
    raftlens::main()
}
