//! Log messages and attributes of current upstream releases are recognized.

use serde_json::json;

use crate::sandbox::Sandbox;

#[test]
fn failed_log_writes_and_replication_errors_are_findings() {
    let hashicorp = "[ERROR] agent.server.raft: failed to";
    let openraft = " WARN openraft::replication: ReplicationCore";
    for (prefix, message, cause) in [
        (hashicorp, "append to logs: error=\"no space left on device\"", "out_of_space"),
        (hashicorp, "commit logs: error=\"write: no space left on device\"", "out_of_space"),
        (hashicorp, "commit logs: error=\"input/output error\"", "disk_sync"),
        (openraft, "recv RPCError: Unreachable node: connection refused", "unknown"),
    ] {
        let sandbox = Sandbox::new();
        let line = |second| format!("2026-03-04T10:00:{second}.000Z {prefix} {message}\n");
        sandbox.write_text("n1.log", &(10..40).map(line).collect::<String>());
        assert_eq!(sandbox.json(&["slow", "n1.log"])["findings"][0]["cause"], cause, "{message}");
    }
}

#[test]
fn service_peer_name_gets_a_lifeline() {
    let spans = json!([
        {"traceId": "a1", "id": "01", "name": "get", "timestamp": 1_000, "duration": 900},
        {"traceId": "a1", "id": "02", "parentId": "01", "name": "charge", "kind": "CLIENT",
         "timestamp": 1_010, "duration": 800, "tags": {"service.peer.name": "billing"}},
    ]);
    let sandbox = Sandbox::new();
    sandbox.write_text("trace.json", &spans.to_string());
    assert!(sandbox.stdout(&["explain", "trace.json", "-f", "mermaid"]).contains("as billing"));
}
