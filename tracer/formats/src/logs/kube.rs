//! Message table for the Kubernetes API server and its clients (`kubectl`, controllers and
//! schedulers), which share one library. `kube_traces.rs` reads request traces.
//!
//! The messages come from `k8s.io/apiserver` (`httplog`, `admission/plugin/webhook`,
//! `storage/etcd3`), `k8s.io/kube-aggregator` and `k8s.io/client-go` (`rest/request.go`,
//! `tools/leaderelection`).

use super::table::{Kind, Message, MessageKind, Store};
use raftlens_model::Happening;

/// Service name of the API server.
pub(super) const NAME: &str = "kube-apiserver";

const fn http(text: &'static str, kind: Kind) -> Message {
    Message { text, tells: MessageKind::Request(kind), marker: None }
}

const fn happened(text: &'static str, happening: Happening) -> Message {
    Message { text, tells: MessageKind::Happened(happening), marker: None }
}

/// A rejection message whose response status comes last in the line.
const fn turned_away(text: &'static str, marker: &'static str) -> Message {
    Message { text, tells: MessageKind::Happened(Happening::Busy), marker: Some(marker) }
}

/// Message table for the API server and its clients.
pub(super) const KUBE: Store = Store {
    looks: &["trace.go:", "httplog.go:", "wrap.go:", "dispatcher.go:", "leaderelection.go:"],
    name: NAME,
    requests: "k8s.io/",
    fields: &[],
    // Requests without steps are logged too, including fast ones.
    slow_from_ns: 1_000_000_000,
    messages: &[
        Message { text: "Trace[{_}]: ", tells: MessageKind::Traced, marker: Some("Trace[") },
        // Requests that were rejected immediately because of overload.
        turned_away(" resp=429", "\"HTTP\" verb="),
        turned_away(") 429 [", "wrap.go:"),
        turned_away(") 429 [", "httplog.go:"),
        happened("timeout or abort while handling: ", Happening::QueryTimedOut),
        http("\"HTTP\" verb=\"GET\" URI={request} latency={took} {_}resp={error}", Kind::Read),
        http("\"HTTP\" verb=\"LIST\" URI={request} latency={took} {_}resp={error}", Kind::Read),
        http("\"HTTP\" verb={_} URI={request} latency={took} {_}resp={error}", Kind::Write),
        // The source file of this message differs between versions.
        http("wrap.go:{_}] GET {request}: ({took}) {error}", Kind::Read),
        http("wrap.go:{_}] {_} {request}: ({took}) {error}", Kind::Write),
        http("panics.go:{_}] GET {request}: ({took}) {error}", Kind::Read),
        http("panics.go:{_}] {_} {request}: ({took}) {error}", Kind::Write),
        http("httplog.go:{_}] GET {request}: ({took}) {error}", Kind::Read),
        http("httplog.go:{_}] {_} {request}: ({took}) {error}", Kind::Write),
        http("handlers.go:{_}] GET {request}: ({took}) {error}", Kind::Read),
        http("handlers.go:{_}] {_} {request}: ({took}) {error}", Kind::Write),
        // Outgoing calls.
        happened("failed calling webhook {peer}: ", Happening::WebhookFailed),
        happened("failed calling admission webhook {peer}: ", Happening::WebhookFailed),
        Message {
            text: "] {peer} failed with: ",
            tells: MessageKind::Happened(Happening::ExtensionFailed),
            marker: Some("available_controller.go:"),
        },
        // etcd, which listens on this port, is unreachable or does not trust the client.
        happened("Error while dialing dial tcp {peer}:2379: ", Happening::StoreUnreachable),
        happened("Error while dialing: dial tcp {peer}:2379: ", Happening::StoreUnreachable),
        happened(", err (dial tcp {peer}:2379: ", Happening::StoreUnreachable),
        happened(
            "transport: authentication handshake failed: {error}\n",
            Happening::BadCertificate,
        ),
        // Errors that etcd returns to its clients.
        happened(
            "etcdserver: request timed out, possibly due to previous leader failure",
            Happening::LostLeader,
        ),
        happened("etcdserver: request timed out", Happening::QueryTimedOut),
        happened("etcdserver: leader changed", Happening::LostLeader),
        happened("etcdserver: no leader", Happening::NoLeader),
        happened("etcdserver: too many requests", Happening::PeerBusy),
        happened("mvcc: database space exceeded", Happening::OutOfSpace),
        happened("client: endpoint {peer} exceeded header timeout", Happening::QueryTimedOut),
        // Patroni, which uses etcd for leader election.
        happened("Request to server {peer} failed: MaxRetryError", Happening::QueryTimedOut),
        // Client-side messages.
        happened("Waited for {took} due to client-side throttling", Happening::HeldBack),
        happened("Throttling request took {took}, request:", Happening::HeldBack),
        happened("failed to renew lease {request}: ", Happening::LeaseLost),
        happened("error retrieving resource lock {request}: ", Happening::LeaseLost),
        happened("Failed to update lock: ", Happening::LeaseLost),
        happened("leaderelection lost", Happening::LeaseLost),
    ],
    endless: &["WATCH", "watch", "CONNECT", "/exec", "/log", "/attach", "/portforward", "/proxy"],
    ..Store::EMPTY
};
