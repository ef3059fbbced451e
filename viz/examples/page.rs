//! Writes a self-contained HTML report for a trace file.
//!
//! `cargo run -p raftlens-viz --example page -- traces.otlp.jsonl report.html`

use std::fs::File;
use std::io::BufReader;

use raftlens_viz::page::Page;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut arguments = std::env::args().skip(1);
    let (Some(from), Some(to)) = (arguments.next(), arguments.next()) else {
        return Err("name a trace file, and the file to write".into());
    };
    let mut page = Page::new(from.clone());
    page.add(raftlens_tracer::format::read(BufReader::new(File::open(from)?))?.traces);
    std::fs::write(to, page.file(5_000_000)?)?;
    Ok(())
}
