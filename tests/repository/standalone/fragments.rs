//! The code around each block of the manual: the imports that it leaves out, and the reader's own program.

use super::pages::{self, Listing};

/// A block of a page.
pub(super) struct Fragment {
    /// The name of its package.
    pub(super) name: &'static str,
    pub(super) page: &'static str,
    /// A text that only this block of the page has.
    pub(super) marker: &'static str,
    /// What the page says that the reader's program depends on already, as arguments of `cargo add`.
    pub(super) own_dependencies: &'static [&'static str],
    /// The program, with `BLOCK` in place of the block.
    frame: &'static str,
}

impl Fragment {
    pub(super) fn named(name: &str) -> &'static Fragment {
        FRAGMENTS.iter().find(|fragment| fragment.name == name).unwrap()
    }

    /// Returns the whole program, from the page as it is now.
    pub(super) fn listing(&self) -> Listing {
        let diffs = pages::blocks(self.page, "diff").into_iter().map(added_lines);
        let mut blocks = pages::blocks(self.page, "rust").into_iter().chain(diffs);
        let block = blocks.find(|block| block.code.contains(self.marker));
        let block = block.unwrap_or_else(|| panic!("{} has no {}", self.page, self.marker));

        let own = self.own_dependencies.iter().map(|line| (*line).to_owned());
        Listing {
            code: self.frame.replace("BLOCK", &block.code),
            dependencies: own.chain(block.dependencies).collect(),
        }
    }
}

fn added_lines(diff: Listing) -> Listing {
    let lines = Vec::from_iter(diff.code.lines().filter_map(|line| line.strip_prefix('+')));
    Listing { code: lines.join("\n"), ..diff }
}

pub(super) const FRAGMENTS: &[Fragment] = &[
    Fragment {
        name: "readme_cause",
        page: "README.md",
        marker: "Analysis::from_traces",
        own_dependencies: &[],
        frame: "
            use std::time::Duration;
            use raftlens_cluster::{ClusterConfig, ReadFrom, StoreId};
            use raftlens_tracer::analysis::{Analysis, Options};

            #[tokio::main]
            async fn main() -> Result<(), Box<dyn std::error::Error>> {
                BLOCK
                Ok(())
            }",
    },
    Fragment {
        name: "readme_chart",
        page: "README.md",
        marker: "raftlens_chart::chart",
        own_dependencies: &["tokio --features macros,rt-multi-thread"],
        frame: "
            async fn serve() {}
            BLOCK",
    },
    Fragment {
        name: "tutorial",
        page: "docs/tutorial.md",
        marker: "raftlens_cluster::save",
        own_dependencies: &[],
        frame: "BLOCK",
    },
    Fragment {
        name: "queue",
        page: "docs/charts.md",
        marker: "raftlens.queue",
        own_dependencies: &["tracing"],
        frame: "
            use tracing::info_span;
            struct Job { span: tracing::Span }

            fn main() {
                let job = Job { span: tracing::Span::none() };
                BLOCK
            }",
    },
    Fragment {
        name: "one_line",
        page: "docs/one-line.md",
        marker: "raftlens_chart::chart(",
        own_dependencies: &[],
        frame: "fn main() { BLOCK }",
    },
    Fragment {
        name: "routes",
        page: "docs/one-line.md",
        marker: "MatchedPath",
        own_dependencies: &[],
        frame: "
            use axum::{Router, extract::MatchedPath, http::Request};
            use tower_http::trace::TraceLayer;
            use tracing::info_span;

            fn main() {
                let _: Router = Router::new().layer(BLOCK);
            }",
    },
    Fragment {
        name: "test_chart",
        page: "docs/one-line.md",
        marker: "TestChart",
        own_dependencies: &[],
        frame: "
            fn main() {}

            #[cfg(test)]
            mod tests {
                async fn checkout() {}
                BLOCK
            }",
    },
    Fragment {
        name: "span_events",
        page: "docs/recording.md",
        marker: "FmtSpan::CLOSE",
        own_dependencies: &["tracing-subscriber"],
        frame: "
            use tracing_subscriber::fmt::format::FmtSpan;
            fn main() { BLOCK }",
    },
    Fragment {
        name: "flight_recorder",
        page: "docs/recording.md",
        marker: "recorder.dump",
        own_dependencies: &[],
        frame: r#"
            use std::time::Duration;

            fn serve() {
                tracing::info_span!("request").in_scope(|| std::thread::sleep(Duration::from_millis(150)));
            }

            fn main() -> Result<(), Box<dyn std::error::Error>> {
                BLOCK
                Ok(())
            }"#,
    },
    Fragment {
        name: "tower_layers",
        page: "docs/recording.md",
        marker: "ServerLayer",
        own_dependencies: &["axum tonic tonic-health"],
        // Generated code has the bounds that a service and a client of tonic must meet.
        frame: r#"
            use tonic_health::pb::health_client::HealthClient as CartClient;

            async fn run(router: axum::Router, channel: tonic::transport::Channel) {
                BLOCK
                let _: axum::Router = router;
                let (_, service) = tonic_health::server::health_reporter();
                let _ = { server }.add_service(service).serve(([127, 0, 0, 1], 0).into()).await;
                let _ = { client }.check(tonic_health::pb::HealthCheckRequest::default()).await;
            }
            fn main() {}"#,
    },
    Fragment {
        name: "drop_in",
        page: "docs/own-store.md",
        marker: "wrap!(raft)",
        own_dependencies: &["raft@0.7"],
        // Its first line is an item of a module, and the others are statements.
        frame: "
            async fn ask_raft_loop(_: u64) -> Result<(), std::io::Error> { Ok(()) }
            const key: u64 = 1;

            macro_rules! program {
                ($first:item $($others:tt)*) => {
                    $first
                    async fn run() -> Result<(), Box<dyn std::error::Error>> {
                        $($others)*
                        Ok(())
                    }
                };
            }
            program! { BLOCK }
            fn main() {}",
    },
    Fragment {
        name: "blocking_handler",
        page: "docs/own-store.md",
        marker: "start_write",
        own_dependencies: &["raft@0.7"],
        frame: "
            fn send_and_wait() -> Result<(), std::io::Error> { Ok(()) }

            fn main() -> Result<(), std::io::Error> {
                let group = 1;
                BLOCK
            }",
    },
    Fragment {
        name: "recorder_of_a_store",
        page: "docs/own-store.md",
        marker: "recorder.install(logger)",
        own_dependencies: &["raft@0.7"],
        frame: "
            use raftlens_record::recorder::{DumpTo, FlightRecorder};
            fn serve() {}

            fn main() -> Result<(), Box<dyn std::error::Error>> {
                let (id, logger) = (1, tracing_subscriber::fmt().finish());
                BLOCK
                Ok(())
            }",
    },
    Fragment {
        name: "request_spans",
        page: "docs/own-store.md",
        marker: "raft.storage_read",
        own_dependencies: &["raft@0.7"],
        frame: "
            use std::collections::HashMap;
            fn main() {}
            BLOCK",
    },
    Fragment {
        name: "forwarded_write",
        page: "docs/own-store.md",
        marker: "TraceContext::continue_from",
        own_dependencies: &["raft@0.7"],
        frame: "
            use raftlens_record::TraceContext;
            fn propose() {}

            fn main() {
                let forward = |_: &Option<String>| Ok::<(), ()>(());
                BLOCK
            }",
    },
    Fragment {
        name: "openraft_listener",
        page: "docs/own-store.md",
        marker: "Listener::new",
        own_dependencies: &["raft@0.7"],
        frame: "
            use raftlens_openraft::Listener;
            use raftlens_record::recorder::{DumpTo, FlightRecorder};

            fn main() -> Result<(), Box<dyn std::error::Error>> {
                let (id, logger) = (1, tracing_subscriber::fmt().finish());
                BLOCK
                Ok(())
            }",
    },
];
