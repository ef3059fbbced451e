//! Measures redaction on 40 secrets and 40 harmless texts that resemble secrets.
//!
//! The forms are those of common libraries, drivers and services; all values are made up. The lists
//! keep the entries that redaction gets wrong.

use raftlens_tracer::format::Format;
use raftlens_tracer::model::{Attribute, Resource, Span, SpanId, Status, TraceId, TraceSet, Value};

use crate::sandbox::Sandbox;

/// The most entries of each list that may be wrong: 5%.
const MAX_WRONG: usize = 2;

/// In place of an attribute key: the text is the name of the span, or its error.
const NAME: &str = "span name";
const ERROR: &str = "span error";

/// A place and its text, with the secret between `«` and `»`.
#[rustfmt::skip]
const SECRETS: [(&str, &str); 40] = [
    // Headers and attributes.
    ("http.request.header.authorization", "Bearer «mF9tQ2xLp7Rv4KcZ1aWd»"),
    ("http.request.header.cookie", "theme=dark; connect.sid=«s8Jd2kQm5Xv1Lr7TgB3n»"),
    ("rpc.grpc.request.metadata.x-api-key", "«4e1c9b7a02d6f8351c7e9a40b2d8f613»"),
    ("db.password", "«opensesame»"),
    ("http.headers", "Host: shop\r\nx-auth-token: bearer «Hq3Zr8Lw1Nc6Vt4YpK9e»\r\nAccept: */*"),
    ("request.headers", "map[Accept:[*/*] Authorization:[Token «9c4f1e7b3a8d2056f1b7c9e3a4d80562»]]"),
    // Connection strings.
    ("db.connection_string", "Server=db; Database=shop; Uid=app; Pwd=«Tr0ub4dor-x3»; Pooling=true"),
    ("db.connection_string", "Driver={ODBC Driver 18};Server=db;UID=app;PWD={«Kx7mQ2vL9pRt»};Encrypt=yes"),
    ("messaging.url", "amqp://app:«p%40ss%2Fw0rd-Zk4»@broker:5672/orders"),
    (ERROR, "dial app:«Vn5Rk8Wq2Lz7»@tcp(db:3306)/shop: i/o timeout"),
    ("storage.settings", "AccountName=shop;AccountKey=«Zm9vYmFy8Qk2Lw7Xv4Rt1Nc6Hs9Jd3Pq==»;EndpointSuffix=core.windows.net"),
    // URLs.
    ("url.full", "https://shop.example/password/reset/«b81f4c7e29a05d63e7c1f9a48b20d5e6»"),
    ("url.path", "/api/v1/invitations/«Qw7Lk2Zx9Vb4Nm1Rt6Yp»/accept"),
    ("http.target", "/accounts/reset/MTIz/«c3k9xq-5f1e8a7b2c4d9063a1f7e5b8c2d40396»/"),
    (NAME, "GET /verify-email/«3f2b8c1e-7a4d-4e9b-b6c5-0d1f9a8e7c24»"),
    ("url.full", "https://bucket.s3.example/o?X-Amz-Expires=60&X-Amz-Signature=«7d2e9f1a4c8b3056e9a1d7f2c4b80365»"),
    ("url.full", "https://id.example/login?next=https%3A%2F%2Fshop.example%2Fcb%3Fcode%3D«Sp1xL0BeZQQYbYS6WxSbIA»%26page%3D2"),
    ("url.full", "https://proxy.example/?u=redis%253A%252F%252Fapp%253A«Gh6Tz1Mq8Wc3»%2540cache"),
    ("url.full", "https://hooks.slack.com/services/T0123/B0456/«Xk2Lq9Zr4Vm7Nc1Wt8Hb5Jd3»"),
    ("url.full", "https://mainnet.rpc.example/v3/«e5a17c93b2f04d68a9c1e7b35f20d846»"),
    // Bodies.
    ("http.request.body", "user%5Bemail%5D=ann%40example.org&user%5Bpassword%5D=«Wp4%26Lk8Zq2Xv»&commit=Log+in"),
    ("http.request.body", "user[password_confirmation]=«Jm3Rt7Yc1Bn5»&commit=Save"),
    ("http.request.body", "payload=%7B%22client_secret%22%3A+%22«Fd8Kq1Zw6Lx3Vr9Tn2Hc»%22%7D"),
    ("request.json", r#"{"body":"{\u0022user\u0022:\u0022ann\u0022,\u0022password\u0022:\u0022«Cy5Nb9Qm2Ks7»\u0022}"}"#),
    ("request.json", r#"{"dsn":"postgres:\/\/app:«Lr2Wx6Hd9Tq4»@db\/shop"}"#),
    ("task.definition", r#"[{"Name":"DB_PASSWORD","Value":"«Bv7Jk3Zp1Mf8»"}]"#),
    ("response.page", "<pre>{&quot;api_key&quot;:&quot;«Ug4Xn8Rc2Yw6Pk1Ls9Dz»&quot;}</pre>"),
    ("config.yaml", "database:\n  user: app\n  password: «sunshine»\n  port: 5432"),
    // Debug output and messages.
    ("options", r#"ConnectOptions { host: "db", password: Some("«Ez9Vq5Tm3Kb7»"), port: 5432 }"#),
    (ERROR, "login failed for {User:ann Password:«Ax6Hn2Wr8Lc4» Remember:true}"),
    (ERROR, "cannot connect with user=app pass=«Nq1Yt5Gd7Zk3» host=db"),
    (ERROR, "Incorrect API key provided: sk-«proj4Kd8Lw2Xv9Zq7Hs1BnT6»"),
    ("exception.message", "jwt expired: eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiI3In0.«Rk3Wz8Qp1Lv6Xn4Tc9Hy»"),
    ("tls.material", "-----BEGIN EC PRIVATE KEY-----\n«MHcCAQEEIK7x2Lq9Zr4Vm1Nc8Wt5»\n-----END EC PRIVATE KEY-----"),
    // Statements and commands.
    ("db.statement", "auth default «correcthorse»"),
    ("db.statement", "hello 3 AUTH app «Dk8Mz4Qv2Rx6» SETNAME worker"),
    ("db.query.text", "create role app with login password '«Ot5Lb1Wn9Jc3»'"),
    ("process.command_line", "CURL.EXE -u deploy:«Ih7Xr3Kq5Vt1» https://registry.example/v2/"),
    ("process.command_line", "PGPASSWORD=«Yc2Fw6Np8Ld4» psql -h db shop"),
    ("process.command_line", "htpasswd -b users.txt ann «Sm9Gk5Bz3Tx7»"),
];

/// A place and its text.
#[rustfmt::skip]
const HARMLESS: [(&str, &str); 40] = [
    // Errors.
    (ERROR, "failed to check authorization: dial tcp: connection refused"),
    (ERROR, "authorization: permission denied for user 42"),
    (ERROR, "invalid password: too short"),
    (ERROR, "compare password: crypto/bcrypt: hashedPassword is not the hash of the given password"),
    (ERROR, "failed to refresh access_token: context deadline exceeded"),
    (ERROR, "oauth2: cannot fetch id_token: 401 Unauthorized"),
    (ERROR, "read cookie: http: named cookie not present"),
    (ERROR, "get secret: x509: certificate signed by unknown authority"),
    (ERROR, "could not read password: EOF"),
    (ERROR, "FATAL: password authentication failed for user \"app\""),
    (ERROR, "AUTH failed"),
    (ERROR, "call failed; code=DeadlineExceeded; retries=3"),
    (ERROR, "Bearer token is missing or malformed"),
    (ERROR, "secret \"shop-tls-7d9f8b6c5\" not found"),
    // Names of steps.
    (NAME, "password: load"),
    (NAME, "password: retrieve"),
    (NAME, "api_key: lookup"),
    (NAME, "auth middleware"),
    (NAME, "POST /password/reset/{token}"),
    (NAME, "auth.v1.TokenService/RefreshToken"),
    // Flags and figures.
    ("user.has_password", "true"),
    ("request.hasToken", "yes"),
    ("auth.use_client_secret", "false"),
    ("gen_ai.time_to_first_token", "182ms"),
    ("gen_ai.usage", "max_tokens=4096 prompt_tokens=812 first_token=95ms"),
    ("test.summary", "pass=128 fail=0 skip=3"),
    ("process.environment", "PWD=/srv/shop-2 SHELL=/bin/sh"),
    // IDs and routes.
    ("url.full", "https://git.example/shop/api/commit/9fceb02d0ae598e95dc970b74767f19372d61af8"),
    ("url.path", "/orders/550e8400-e29b-41d4-a716-446655440000/confirm"),
    ("url.path", "/api/traces/4bf92f3577b34da6a3ce929d0e0e4736"),
    ("url.path", "/v2/shop/blobs/sha256:6c3c624b58dbbcd3c0dd82b4c53f04194d1247c6eebdaab7c610cf7d66709b3b"),
    ("url.path", "/v1/customers/cus_Nf7Q2xLp9Rv4KcZ1aWd8/invoices"),
    ("url.path", "/account/password/reset/confirmation-instructions"),
    ("url.path", "/v1/webhooks/7c9e6679-7425-40de-944b-e07fc1f90ae7/deliveries"),
    ("url.full", "https://shop.example/search?q=password+reset%20help&code=US&sort=key"),
    ("url.full", "https://api.example/v1/items?pageSize=50&pageToken=CiAKGjBpNDd2Nmp2"),
    // Statements and keys.
    ("db.query.text", "SELECT id FROM users WHERE password = $1 AND reset_token = ?"),
    ("db.statement", "GET session:profile:42"),
    ("etcd.key", "/registry/secrets/kube-system/bootstrap-token-5emitj"),
    ("options", "Options { password: None, token: None, retries: 3 }"),
];

/// The number of requests; the last two are slow.
const REQUESTS: u64 = 12;

/// Returns requests that have a step for each text, in their order.
fn requests(texts: &[(&str, &str)]) -> TraceSet {
    const MS: u64 = 1_000_000;

    let mut spans = Vec::new();
    for request in 1..=REQUESTS {
        let start_ns = (1_790_000_000_000 + request * 10_000) * MS;
        let step_ns = if request > REQUESTS - 2 { 20 * MS } else { MS };
        let root = Span {
            trace_id: TraceId(request.into()),
            span_id: SpanId(1_000),
            name: "checkout".into(),
            start_ns,
            end_ns: start_ns + texts.len() as u64 * step_ns,
            ..Span::default()
        };

        for (index, (place, text)) in (0..).zip(texts) {
            let mut step = Span {
                span_id: SpanId(index + 1),
                parent_span_id: Some(root.span_id),
                name: "step".into(),
                start_ns: start_ns + index * step_ns,
                end_ns: start_ns + (index + 1) * step_ns,
                ..root.clone()
            };

            let text = text.replace(['«', '»'], "").into();
            match *place {
                NAME => step.name = text,
                ERROR => step.status = Status::Error(text),
                key => step.attributes.push(Attribute { key: key.into(), value: Value::Str(text) }),
            }
            spans.push(step);
        }
        spans.push(root);
    }
    TraceSet { resources: vec![Resource::default()], spans }
}

/// Returns the text of every output for sharing.
fn shared_outputs(sandbox: &Sandbox) -> String {
    let mut outputs = serde_json::Value::from(sandbox.page(&["input"])).to_string();
    for command in [
        "slow input --verbose",
        "slow input --json",
        "explain input --verbose",
        "explain input -o -",
        "draw input",
        "convert input -f jaeger",
        "convert input --slow=0ms -f otlp-jsonl",
    ] {
        outputs += &sandbox.stdout(&Vec::from_iter(command.split(' ')));
    }
    outputs
}

/// Whether an output has the start or the end of the secret in a text.
fn shows_secret(output: &str, text: &str) -> bool {
    let secret = text.split(['«', '»']).nth(1).unwrap();
    output.contains(&secret[..8]) || output.contains(&secret[secret.len() - 8..])
}

#[test]
#[ignore = "medium: runs nine commands"]
fn at_most_two_of_forty_secrets_reach_an_output_medium_test() {
    let sandbox = Sandbox::new();
    sandbox.write("input", &requests(&SECRETS), Format::OtlpJsonLines);

    let exact = sandbox.stdout(&["convert", "input", "-f", "jaeger", "--no-redact"]);
    assert!(SECRETS.iter().all(|(_, text)| shows_secret(&exact, text)));

    let outputs = shared_outputs(&sandbox);
    let shown = Vec::from_iter(SECRETS.iter().filter(|(_, text)| shows_secret(&outputs, text)));
    assert!(shown.len() <= MAX_WRONG, "{shown:#?}");
}

/// All outputs are made of the same redacted spans, which the exports show in full.
#[test]
#[ignore = "medium: slow without optimization"]
fn at_most_two_of_forty_harmless_texts_are_changed_medium_test() {
    let sandbox = Sandbox::new();
    let original = requests(&HARMLESS);
    sandbox.write("input", &original, Format::OtlpJsonLines);
    sandbox.stdout(&["convert", "input", "--slow=0ms", "-o", "slow.otlp.jsonl"]);
    let exported = sandbox.read("slow.otlp.jsonl");

    let mut changed = Vec::new();
    for (step, entry) in original.spans.iter().zip(HARMLESS) {
        let copy = exported.spans.iter().find(|span| span.span_id == step.span_id).unwrap();
        let has_attributes = step.attributes.iter().all(|it| copy.attributes.contains(it));
        if copy.name != step.name || copy.status != step.status || !has_attributes {
            changed.push(entry);
        }
    }
    assert!(changed.len() <= MAX_WRONG, "{changed:#?}");
}
