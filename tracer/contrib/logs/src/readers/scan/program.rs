//! Decides which program wrote a log: by its start-up lines, its callers and its container's name.

use memchr::memmem;
use raftlens_formats::internal::format::KUBERNETES;
use raftlens_metrics::readers as metrics;

use super::line_times::LineTimes;
use super::warnings::Warnings;
use crate::readers::envelope::begins_record;
use crate::readers::messages::matcher::{Matcher, store_by_signature};
use crate::readers::messages::schema::Store;
use crate::readers::messages::services::{
    ETCD, EXTENSION_API_SERVER, KUBERNETES_CLIENT, PD, UNKNOWN_PROGRAM,
};
use crate::readers::syntax::{brackets, klog};

/// Start-up lines and source files that an API server has, and none of its clients.
const API_SERVER_SIGNS: [&str; 11] = [
    "external host was not specified",
    "quota admission added evaluator",
    "] Adding GroupVersion",
    "storage_rbac.go:",
    "storage_scheduling.go:",
    "available_controller.go:",
    "apf_controller.go:",
    "crd_finalizer.go:",
    "cacher.go:",
    "dispatcher.go:",
    "\"auditID\"",
];
/// Source files of the clients. An API server has some of them too.
const CLIENT_SIGNS: [&str; 8] = [
    "leaderelection.go:",
    "reflector.go:",
    "controllermanager.go:",
    "base_controller.go:",
    "event.go:",
    "kubelet.go:",
    "kubelet_node_status.go:",
    "proxier.go:",
];

/// Lines at the start of a file in which a wrapped message is looked for: several records.
const WRAPPED_LINES: usize = 100;

/// The part that a program has in Kubernetes. All of them share one logger and many messages.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Role {
    #[default]
    Unknown,
    Client,
    ApiServer,
}

/// The program that wrote a log.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Program {
    /// Its service name, which applies if it logs no known message.
    pub(crate) service: Option<&'static str>,
    pub(crate) role: Role,
    /// Its service name as an API server.
    pub(crate) api_server: &'static str,
    /// Whether the text is a metrics dump.
    pub(crate) is_dump: bool,
}

impl Default for Program {
    fn default() -> Program {
        Program {
            service: Some(UNKNOWN_PROGRAM),
            role: Role::Unknown,
            api_server: KUBERNETES,
            is_dump: false,
        }
    }
}

impl Program {
    /// Identifies the program from a sample of its lines; `None` if no message table knows it.
    /// `container` is empty if no label gives it.
    pub(crate) fn of(sample: &[u8], container: &str) -> Option<Program> {
        if !is_log(sample) && container != KUBERNETES {
            return None;
        }

        let has = |signs: &[&str]| {
            signs.iter().any(|sign| memmem::find(sample, sign.as_bytes()).is_some())
        };
        let role = if has(&API_SERVER_SIGNS) || container.ends_with("apiserver") {
            Role::ApiServer
        } else if has(&CLIENT_SIGNS) || !container.is_empty() || has_another_logger(sample) {
            Role::Client
        } else {
            Role::Unknown
        };

        let is_extension = container.ends_with("-apiserver") && !container.ends_with(KUBERNETES)
            || container == "metrics-server";
        let api_server = if is_extension { EXTENSION_API_SERVER } else { KUBERNETES };

        let mut program =
            Program { service: None, role, api_server, is_dump: metrics::is_dump(sample) };
        program.service = service_by_signature(sample).map(|service| match service {
            KUBERNETES => program.kubernetes_service(false),
            service => service,
        });
        Some(program)
    }

    /// Returns the service name for a message of `store`'s table.
    pub(crate) fn service_for(&self, store: &'static Store, is_of_client: bool) -> &'static str {
        match (&*store.name, self.service) {
            (KUBERNETES, _) => self.kubernetes_service(is_of_client),
            // PD embeds etcd.
            (ETCD, Some(PD)) => PD,
            (name, _) => name,
        }
    }

    /// Returns the service name for a line in the format of TiDB, which has a message of `store`'s table.
    pub(crate) fn bracketed_service(&self, store: &'static Store, line: &str) -> &'static str {
        match (&*store.name, self.service) {
            (ETCD, _) => PD,
            // Programs in Go quote the errors of TiKV, and PD's Raft library has the same messages.
            ("TiKV", Some(own @ ("TiDB" | PD))) if line.contains(".go:") => own,
            _ => &store.name,
        }
    }

    fn kubernetes_service(&self, is_of_client: bool) -> &'static str {
        match self.role {
            Role::Client => KUBERNETES_CLIENT,
            Role::Unknown if is_of_client => KUBERNETES_CLIENT,
            Role::Unknown | Role::ApiServer => self.api_server,
        }
    }
}

/// Returns whether a sample is more than an excerpt, and has no line of klog as text or JSON.
fn has_another_logger(sample: &[u8]) -> bool {
    const EXCERPT_LINES: usize = 10;

    let is_klog = |line: &[u8]| klog::has_header(line) || line.starts_with(b"{\"ts\":");
    let mut lines = sample.split(|byte| *byte == b'\n');
    lines.clone().nth(EXCERPT_LINES).is_some() && !lines.any(is_klog)
}

/// Returns whether `prefix` has log lines of a known store.
pub(crate) fn is_log(prefix: &[u8]) -> bool {
    let Some(matcher) = Matcher::get() else { return metrics::is_dump(prefix) };
    // A `tracing` log with span close events is a trace, even if a Raft library wrote to it.
    let has_spans = memmem::find(prefix, b"time.busy").is_some();
    let has_message = |text: &[u8]| {
        let mut stores = matcher.writers(text).chain(store_by_signature(text));
        stores.any(|store| store.claims.is_empty() || !has_spans)
    };
    // Wrapping may have broken every known message, at a space or inside a word.
    let has_wrapped_message = |separator: &[u8]| {
        let lines: Vec<&[u8]> = prefix.split(|byte| *byte == b'\n').take(WRAPPED_LINES).collect();
        has_message(&lines.join(separator))
    };
    let is_record_start = |line: &[u8]| str::from_utf8(line).is_ok_and(begins_record);
    metrics::is_dump(prefix)
        || has_message(prefix)
        || prefix.split(|byte| *byte == b'\n').next().is_some_and(is_record_start)
            && (has_wrapped_message(b" ") || has_wrapped_message(b""))
}

/// Returns whether `prefix` has a warning or an error with a date.
pub(crate) fn has_warnings(prefix: &[u8]) -> bool {
    /// Any year serves for timestamps without one.
    const YEAR: u64 = 2000;

    let mut warnings = Warnings::default();
    warnings.scan(prefix, 1, YEAR, &LineTimes::default());
    warnings.is_dated()
}

/// Returns whether a line has a message or a signature of any store, or a known metric.
pub(crate) fn has_sign(line: &[u8]) -> bool {
    metrics::may_start_dump(line) || Matcher::get().is_some_and(|matcher| matcher.has_sign(line))
}

/// Returns the service name of the store whose log starts with `prefix`.
fn service_by_signature(prefix: &[u8]) -> Option<&'static str> {
    // Kubernetes components quote the lines of etcd, so their own header decides.
    let lines = prefix.split_inclusive(|byte| *byte == b'\n');
    let others: Vec<u8> = lines.filter(|line| !klog::has_header(line)).flatten().copied().collect();
    let of_kubernetes = || store_by_signature(prefix).map(|_| KUBERNETES);
    let Some(store) = store_by_signature(&others) else { return of_kubernetes() };
    if !store.is_bracketed {
        return Some(&store.name);
    }
    // Four programs share the format, and other programs also put their level in brackets.
    let text = String::from_utf8_lossy(prefix);
    let line = text.lines().find(|line| brackets::fields(line).is_some())?;
    if brackets::rocksdb_message(line).is_some() {
        return Some(&store.name);
    }
    let files =
        [(".rs:", "TiKV"), (".cpp:", "TiFlash"), ("[tso.go:", "PD"), ("[cluster.go:", "PD")];
    let is_pd = text.contains("Placement Driver") || text.contains("[operator_controller.go:");
    if let Some((_, service)) = files.into_iter().find(|(file, _)| line.contains(file)) {
        return Some(service);
    }

    // The other two are written in Go. A Java program can log in brackets too.
    line.contains(".go:").then_some(if is_pd { "PD" } else { "TiDB" })
}
