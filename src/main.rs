//! The entry point of the `raftlens` command, whose code is in `lib.rs`.

fn main() -> std::process::ExitCode {
    raftlens::main()
}
