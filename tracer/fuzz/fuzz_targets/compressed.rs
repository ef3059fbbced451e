//! Any bytes as a compressed file. The seeds supply the magic numbers.
#![no_main]

use libfuzzer_sys::fuzz_target;
use raftlens_tracer_fuzz::Target;

fuzz_target!(|bytes: &[u8]| Target::Detect.run(bytes));
