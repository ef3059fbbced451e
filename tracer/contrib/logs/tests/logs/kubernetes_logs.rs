//! Verdicts on slow Kubernetes requests, from the logs of the API server and its clients.
//!
//! The lines were written for this test after the sources of `k8s.io/apiserver` and `k8s.io/client-go`.

use expect_test::expect;
use raftlens_analysis::Options;
use raftlens_analysis::internal::analysis::Pipeline;
use raftlens_analysis::internal::detect::Totals;
use raftlens_formats::internal::format;

/// A log, its top cause, and the text that the finding must contain.
const CASES: &[(&str, &str, &[&str])] = &[
    // A step of its own, and the line that names the webhook, which states no year.
    (
        r#"I0402 08:00:31.000000       1 trace.go:116] Trace[11]: "Call mutating webhook" configuration:till,webhook:till.shop.svc,operation:CREATE (started: 2020-04-02 08:00:01.0 +0000 UTC m=+5.1) (total time: 30.0s):
Trace[11]: [30.0s] [30.0s] END
W0402 08:00:31.000100       1 dispatcher.go:168] Failed calling webhook, failing open till.shop.svc: failed calling webhook "till.shop.svc": Post https://till.shop.svc:443/mutate?timeout=30s: context deadline exceeded
I0402 08:00:31.020000       1 trace.go:116] Trace[12]: "Create" url:/api/v1/namespaces/shop/pods (started: 2020-04-02 08:00:00.99 +0000 UTC m=+5.0) (total time: 30.03s):
Trace[12]: [30.03s] [30.01s] Object stored in database
Trace[12]: [30.03s] [20ms] END
"#,
        "admission",
        &["webhook till.shop.svc", "line 3: webhook call failed"],
    ),
    // Steps inside of a step, over several lines.
    (
        r#"I0402 08:00:05.000000      10 trace.go:219] Trace[21]: "Create" url:/apis/batch/v1/namespaces/shop/jobs,verb:POST (02-Apr-2024 08:00:01.000) (total time: 4000ms):
Trace[21]: ["Call validating webhook" configuration:rules,webhook:validate.rules.svc 3990ms (08:00:01.005)
Trace[21]:  ---"Request completed" 3980ms (08:00:04.990)]
Trace[21]: ---"Write to database call succeeded" len:812 10ms (08:00:05.000)
Trace[21]: [4.0s] [4.0s] END
"#,
        "admission",
        &["3.99 s of 4.00 s in admission", "webhook validate.rules.svc"],
    ),
    // An update asks webhooks between reading the object and writing it.
    (
        r#"I0402 08:00:05.000000      10 trace.go:236] Trace[22]: "Update" url:/api/v1/namespaces/shop/pods/a,verb:PUT (02-Apr-2024 08:00:01.000) (total time: 4000ms):
Trace[22]: ["GuaranteedUpdate etcd3" key:/pods/shop/a,type:*core.Pod 3990ms (08:00:01.005)
Trace[22]:  ---"About to Encode" 3900ms (08:00:04.905)
Trace[22]:  ---"Txn call completed" 90ms (08:00:04.995)]
Trace[22]: [4.0s] [4.0s] END
"#,
        "admission",
        &["3.90 s of 4.00 s"],
    ),
    // Nested steps are logged sequentially.
    (
        r#"I0402 08:02:17.000000      12 trace.go:236] Trace[23]: "List" url:/api/v1/pods,verb:LIST (02-Apr-2024 08:00:01.000) (total time: 136000ms):
Trace[23]: ["cacher.GetList" type:pods 135900ms (08:00:01.050)]
Trace[23]: ["List(recursive=true) etcd3" key:/pods,limit:500 132600ms (08:00:04.000)
Trace[23]:  ["TransformFromStorage with envelopeTransformer" transformer.provider.name:till 131700ms (08:00:04.500)
Trace[23]:   ---"About to decrypt data using DEK" 611ms (08:00:05.111)]
Trace[23]: [136.0s] [136.0s] END
"#,
        "unknown",
        &[],
    ),
    (
        r#"2024-04-02 08:00:28,201 ERROR: Request to server http://192.0.2.7:2379 failed: MaxRetryError('HTTPConnectionPool(host=192.0.2.7, port=2379): Read timed out.')
"#,
        "quorum_slow",
        &["http://192.0.2.7:2379"],
    ),
    (
        r#"W0402 08:00:31.000100       1 dispatcher.go:181] Failed calling webhook, failing closed till.shop.svc: failed calling webhook "till.shop.svc": Post https://till.shop.svc:443/mutate?timeout=30s: context deadline exceeded
"#,
        "admission",
        &["webhook till.shop.svc"],
    ),
    // An immediate rejection is not slow, but is still a finding.
    (
        "I0402 08:00:05.000100      18 wrap.go:42] GET /api/v1/services?limit=500: (504.009µs) 429 [[kube-proxy/v1.11.19] 192.0.2.10:52472]
I0402 08:00:05.000200      18 wrap.go:42] GET /api/v1/pods?limit=500: (2.1ms) 200 [[kubelet/v1.11.19] 192.0.2.11:52472]
",
        "store_busy",
        &["apiserver_flowcontrol"],
    ),
    (
        r#"I0402 08:00:05.000100      18 httplog.go:132] "HTTP" verb="GET" URI="/api/v1/pods" latency="310.2µs" userAgent="lister/v0" audit-ID="7" srcIP="192.0.2.10:5" resp=429
"#,
        "store_busy",
        &["request rejected"],
    ),
    (
        "I0402 08:00:05.000000      23 request.go:665] Waited for 11.39491933s due to client-side throttling, not priority and fairness, request: GET:https://10.96.0.1:443/apis/batch/v1?timeout=32s
",
        "resource_limit",
        &["client-side rate limit", "--kube-api-qps"],
    ),
    // The response size is in the trace of its serialization.
    (
        r#"I0402 08:00:45.001000      11 trace.go:236] Trace[31]: "SerializeObject" audit-id:8a,method:GET,url:/api/v1/secrets (02-Apr-2024 08:00:01.002) (total time: 43998ms):
Trace[31]: ---"Write call succeeded" writer:*gzip.Writer,size:304090734,firstWrite:true 43754ms (08:00:45.000)
Trace[31]: [43.998s] [43.998s] END
I0402 08:00:45.002000      11 trace.go:236] Trace[32]: "List" audit-id:8a,url:/api/v1/secrets,verb:LIST (02-Apr-2024 08:00:01.000) (total time: 44001ms):
Trace[32]: ---"Writing http response done" count:400 44000ms (08:00:45.001)
Trace[32]: [44.001s] [44.001s] END
"#,
        "large_range",
        &["large response: 304 MB", "limit=500"],
    ),
    (
        r#"E0402 08:00:05.892957       1 available_controller.go:524] v1beta1.tills.example.com failed with: failing or missing response from https://10.96.2.15:443/apis/tills.example.com/v1beta1: context deadline exceeded
E0402 08:00:09.897957       1 wrap.go:54] timeout or abort while handling: method=GET URI="/apis/tills.example.com/v1beta1" audit-ID="0b"
"#,
        "extension_api",
        &["v1beta1.tills.example.com", "kubectl get apiservices"],
    ),
    // k3s on SQLite: the requests did not wait for etcd.
    (
        r#"Apr 02 08:00:06 edge k3s[17]: I0402 08:00:06.000000      17 trace.go:81] Trace[41]: "GuaranteedUpdate etcd3: *coordination.Lease" (started: 2020-04-02 08:00:01.0 +0800 CST m=+8.6) (total time: 5.0s):
Apr 02 08:00:06 edge k3s[17]: Trace[41]: [5.0s] [5.0s] END
Apr 02 08:00:06 edge k3s[17]: E0402 08:00:06.000900      17 status.go:71] apiserver received an error that is not an metav1.Status: sqlite3.Error{Code:5, ExtendedCode:5, err:"database is locked"}
"#,
        "lock_wait",
        &["/var/lib/rancher/k3s/server/db"],
    ),
    (
        "I0402 08:00:47.163545       1 leaderelection.go:287] failed to renew lease kube-system/kube-scheduler: failed to tryAcquireOrRenew context deadline exceeded
F0402 08:00:47.164039       1 server.go:264] leaderelection lost
",
        "quorum_slow",
        &["etcd"],
    ),
    (
        r#"E0402 08:00:07.000000       1 status.go:71] apiserver received an error that is not an metav1.Status: &status.statusError{Code:14, Message:"etcdserver: request timed out"}
"#,
        "quorum_slow",
        &[],
    ),
    (
        r#"E0402 08:00:07.000000       1 controller.go:187] failed to update lease, error: etcdserver: mvcc: database space exceeded
"#,
        "out_of_space",
        &["etcdctl defrag"],
    ),
    (
        r#"W0402 08:00:02.000000       1 clientconn.go:1223] grpc: addrConn.createTransport failed to connect to {https://127.0.0.1:2379  <nil> 0 <nil>}. Err :connection error: desc = "transport: Error while dialing dial tcp 127.0.0.1:2379: connect: connection refused". Reconnecting...
"#,
        "store_unreachable",
        &["127.0.0.1", "crictl"],
    ),
    // The unreachable server is not etcd.
    (
        r#"W0402 08:00:02.000000       1 clientconn.go:1223] Err :connection error: desc = "transport: Error while dialing dial tcp 192.0.2.9:8131: connect: connection refused". Reconnecting...
E0402 08:00:07.000000       1 status.go:71] apiserver received an error that is not an metav1.Status: &status.statusError{Code:14, Message:"etcdserver: request timed out"}
"#,
        "quorum_slow",
        &[],
    ),
    (
        r#"W0402 08:00:02.000000       1 logging.go:59] [core] [Channel #3 SubChannel #4] grpc: addrConn.createTransport failed to connect to {
  "Addr": "127.0.0.1:2379",
}. Err: connection error: desc = "transport: authentication handshake failed: x509: certificate has expired or is not yet valid: current time 2024-04-02T08:00:02Z is after 2024-04-01T00:00:00Z"
"#,
        "certificate",
        &["kubeadm certs"],
    ),
    // Only the error field has the cause.
    (
        r#"{"level":"warn","ts":"2024-04-02T08:00:02Z","msg":"retrying of unary invoker failed","error":"rpc error: code = ResourceExhausted desc = etcdserver: mvcc: database space exceeded"}
"#,
        "out_of_space",
        &[],
    ),
];

pub(super) fn explain(log: &str) -> Totals {
    let mut pipeline = Pipeline::new(&Options::embedded());
    let batches = format::stream(log.as_bytes()).unwrap();
    batches.for_each(|batch| pipeline.add(batch.unwrap()));
    pipeline.finish()
}

#[test]
fn the_wait_is_reported_with_advice() {
    expect![[r#"
        slow admission webhook till.shop.svc
        slow admission webhook validate.rules.svc
        slow admission
        the API server was slow, and the log does not show why
        a request on kube-apiserver timed out once
        admission webhook till.shop.svc failed or timed out
        kube-apiserver was overloaded and rejected requests
        kube-apiserver was overloaded and rejected requests
        Kubernetes client was throttled by its own client-side rate limit
        large response: 304 MB to serialize and send
        the availability check of the extension API server for v1beta1.tills.example.com failed
        requests were blocked by a lock of another transaction
        Kubernetes client could not renew its lease in time
        a request on kube-apiserver timed out once
        kube-apiserver is out of space
        kube-apiserver could not connect to its data store at 127.0.0.1
        a request on kube-apiserver timed out once
        TLS certificate verification failed between kube-apiserver and its backend (usually etcd)
        kube-apiserver is out of space"#]]
    .assert_eq(&checked_headlines(CASES));
}

/// Checks that each log gives its cause, in a report that has the given parts.
/// Returns the headlines, one on each line.
pub(super) fn checked_headlines(cases: &[(&str, &str, &[&str])]) -> String {
    let mut headlines = Vec::new();
    for (log, cause, parts) in cases {
        let explained = explain(log);
        let groups = [explained.reads.groups(), explained.writes.groups()].concat();
        let most = groups.iter().max_by_key(|(_, group)| group.total_ns);
        let (name, group) = most.unwrap_or_else(|| panic!("no finding for\n{log}"));
        let reported = &group.slowest[0];
        let verdict = &reported.verdict;
        let lines = verdict.evidence.join("\n");
        let report_text = format!("{}\n{lines}\n{}", verdict.headline, reported.next_step());
        assert_eq!(name, cause, "{log}\n{report_text}");
        for part in *parts {
            assert!(report_text.contains(part), "{part} is not in\n{report_text}");
        }
        headlines.push(verdict.headline.clone());
    }
    headlines.join("\n")
}

#[test]
fn fast_requests_give_no_finding() {
    let log = r#"I0402 08:00:05.000100      18 httplog.go:132] "HTTP" verb="GET" URI="/healthz" latency="310.2µs" userAgent="probe" audit-ID="7" srcIP="" resp=200
I0402 08:00:05.000200      18 httplog.go:90] verb="GET" URI="/readyz" latency=1.2ms resp=200 UserAgent="probe"
"#;
    let explained = explain(log);
    assert_eq!(explained.reads.count() + explained.writes.count(), 0);
}
