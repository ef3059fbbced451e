//! Writes the layout benchmark corpus as DOT files:
//! `cargo run --release -p raftlens-graph --example corpus -- DIR`

#[path = "../benches/layout/corpus/mod.rs"]
mod corpus;

use std::error::Error;
use std::fs;
use std::path::PathBuf;

fn main() -> Result<(), Box<dyn Error>> {
    let dir = PathBuf::from(std::env::args_os().nth(1).ok_or("usage: corpus FOLDER")?);
    fs::create_dir_all(&dir)?;
    let mut charts = corpus::charts(corpus::CHARTS);
    for nodes in corpus::layered::SIZES {
        charts.extend([false, true].map(|clustered| corpus::layered::chart(nodes, clustered)));
    }
    for chart in &charts {
        fs::write(dir.join(format!("{}.dot", chart.name)), corpus::dot::write(chart))?;
    }
    Ok(())
}
