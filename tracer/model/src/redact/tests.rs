//! Tests that secrets are redacted, that ordinary text is kept, and that no input panics.

use proptest::prelude::*;
use proptest::test_runner::RngSeed;

use super::*;
use crate::operation_names::shape;
use crate::{ArcStr, Resource, Span, SpanEvent, Status, parts};

const SECRET: &str = "s3cr3tS3CR3Ts3cr3t";

fn attribute(key: &str, value: Value) -> Attribute {
    Attribute { key: key.into(), value }
}

fn text(value: &str) -> Value {
    Value::Str(value.into())
}

fn redacted(redaction: Redaction, key: &str, value: Value) -> Value {
    let span = Span { attributes: vec![attribute(key, value)], ..Span::default() };
    let mut traces = TraceSet { resources: Vec::new(), spans: vec![span] };
    redaction.apply(&mut traces);
    traces.spans.remove(0).attributes.remove(0).value
}

#[test]
fn secrets_in_text_are_replaced_and_their_context_stays() {
    for (template, context) in [
        ("https://app:%@example.org/cart", "@example.org/cart"),
        ("https://%@example.org/cart", "@example.org/cart"),
        ("redis://:%@cache:6379", "@cache:6379"),
        ("amqp://app:%/%@broker/vhost", "@broker/vhost"),
        ("amqp://app:%@%@broker/vhost", "@broker/vhost"),
        ("app:%@tcp(db:3306)/shop", "@tcp(db:3306)/shop"),
        ("/cart?page=2&access_token=%&sort=asc", "&sort=asc"),
        ("/maps?key=%", "/maps?key="),
        ("/blob?sv=1&sig=%", "?sv=1&sig="),
        ("/o?X-Amz-Signature=%&X-Amz-Credential=%", "X-Amz-Credential="),
        ("/cart;jsessionid=%?page=2", "/cart;"),
        ("/callback#id_token=%", "/callback#"),
        ("Server=db;Uid=app;Pwd=% %;Pooling=true", ";Pooling=true"),
        ("host=db password=% dbname=shop", " dbname=shop"),
        ("401 for Authorization: Bearer %\nHost: shop", "\nHost: shop"),
        ("Cookie: theme=dark; id=%", "Cookie: "),
        ("invalid API key: % for app", " for app"),
        ("token = % for app", " for app"),
        ("/password/forgot/%", "/password/forgot/"),
        ("unknown token: %", "unknown token: "),
        ("x-api-key: % was rejected", " was rejected"),
        ("rejected Bearer %, retrying", ", retrying"),
        (r#"{"user":"app","password":"a\"%","ttl":5}"#, r#"","ttl":5}"#),
        (r#"{"Cookie": ["id=%"], "Host": "shop"}"#, r#""Host": "shop""#),
        (r#"body {\"apiKey\":\"%\",\"ttl\":5}"#, r#"\"ttl\":5"#),
        ("{'client_secret': '%'}", "client_secret"),
        ("server --db-password % --port 80", " --port 80"),
        ("java -Dspring.datasource.password=% -jar a.jar", " -jar a.jar"),
        ("CREATE USER app IDENTIFIED BY '%'", "CREATE USER app"),
        ("UPDATE users SET token = '%' WHERE id = 7", " WHERE id = 7"),
        ("AUTH app %", "AUTH "),
        (r#"Options { password: Some("%"), port: 5 }"#, "{ password: REDACTED, port: 5 }"),
        (r#"Object {"password": String("%"), "ttl": 5}"#, r#""ttl": 5}"#),
        (r#"Login { token: b"%", ttl: 5 }"#, ", ttl: 5 }"),
        (r#"{"password": ["old", "%"], "ttl": 5}"#, r#""ttl": 5}"#),
        (r#"{"credentials": {"user": "app", "pin": "%"}, "ttl": 5}"#, r#""ttl": 5}"#),
        (r#"[("accept", "*/*"), ("x-api-key", "%")]"#, r#"("accept", "*/*")"#),
        (r#"connect(ApiKey("%"), 5)"#, "), 5)"),
        ("password=a(b)% dbname=shop", " dbname=shop"),
        ("ALTER USER 'app' IDENTIFIED WITH caching_sha2_password BY '%' REPLACE '%'", "USER 'app'"),
        ("CREATE USER app IDENTIFIED WITH 'plugin' AS '%' REQUIRE SSL", "WITH 'plugin' AS"),
        ("logged into app's db: ALTER USER app IDENTIFIED BY '%'", "ALTER USER app"),
        (r#"{"sql":"ALTER USER app IDENTIFIED BY \"%\"","rows":1}"#, r#"","rows":1}"#),
        ("create user app identified by % quota 1m", " quota 1m"),
        ("SET PASSWORD FOR 'app'@'db' = PASSWORD('%')", "FOR 'app'@'db'"),
        ("ALTER ROLE app ENCRYPTED PASSWORD '%' VALID UNTIL 'infinity'", "'infinity'"),
        ("can't run INSERT INTO t (`name`, `pwd`) VALUES ('a', md5('%')), ('b', '%')", "('b', '"),
        ("insert into s.t (api_key, note) values (\"%\", 'kept')", "'kept')"),
        (r#"{"sql":"INSERT INTO t (password) VALUES ('%","rows":1}"#, r#"","rows":1}"#),
        ("curl -s -u app:% -U proxy:% https://example.org", " -u app:"),
        ("curl --user 'app:% %' --user-agent a:b", "--user-agent a:b"),
        ("curl -u %: https://example.org", ": https://example.org"),
        (r#"["curl", "-u", "app:%", "https://example.org"]"#, r#"", "https://example.org"]"#),
        ("/usr/bin/mysql -h db -uroot -p% shop", " shop"),
        ("mysqldump -p'% %' shop", "' shop"),
        ("sshpass -p % ssh -p 2222 host", "ssh -p 2222"),
        ("docker login -u app -p % registry", " registry"),
        ("redis-cli -a % ping", " ping"),
        ("server -password % -port 80", " -port 80"),
        ("MYSQL_PWD=% mysql shop", " mysql shop"),
        ("HELLO 3 AUTH app %", "HELLO 3 AUTH "),
        ("CONFIG SET requirepass %", "requirepass "),
        ("machine db login app password %", "login app"),
        ("the password is %.", "password is "),
        ("invalid token % for app", " for app"),
        ("x-api-key: Bearer %", "Bearer "),
        ("jdbc:oracle:thin:app/%@db:1521/shop", "@db:1521/shop"),
        ("POST https://hooks.slack.com/services/T01/B02/% failed", " failed"),
        ("key=-----BEGIN RSA PRIVATE KEY-----\n%\n%\n-----END RSA PRIVATE KEY-----\nok", "-\nok"),
        (r#"{"pem":"-----BEGIN PRIVATE KEY-----\n%","ttl":5}"#, r#"","ttl":5}"#),
        (r#"<wsse:Password Type="text">%</wsse:Password>"#, "</wsse:Password>"),
        (r#"[{"name":"DB_PASSWORD","value":"%"},{"name":"A","value":"b"}]"#, r#""value":"b""#),
        ("- name: API_TOKEN\n  value: %\n- name: A", "\n- name: A"),
        (r#"{"user":"app","pass":"%"}"#, r#""user":"app""#),
        ("expired: eyJhbGciOiJIUzI1NiJ9.e30.%.", "expired: "),
    ] {
        let original = template.replace('%', SECRET);
        let once = Redaction::SECRETS.text(&original);
        assert!(!once.contains(SECRET) && once.contains(context), "{template}: {once}");
        assert_eq!(Redaction::SECRETS.text(&once), once, "{template}");
        assert_eq!(Redaction::NONE.text(&original), original);
    }
    let nested = Redaction::SECRETS.text("/login?next=%2Fa%3Ftoken%3Dabc%26page%3D2");
    assert!(nested.contains("token%3DREDACTED-") && nested.ends_with("%26page%3D2"), "{nested}");
    assert_eq!(Redaction::SECRETS.text("sent Basic YXBwOnB3"), "sent Basic REDACTED");
    assert_eq!(Redaction::SECRETS.text(r#"{"auth": "YXBwOnB3"}"#), r#"{"auth": "REDACTED"}"#);
}

#[test]
fn a_secret_is_found_in_any_spelling() {
    for (template, expected) in [
        ("Server=db; Uid=app; Pwd=§ §; Pooling=true", "Server=db; Uid=app; Pwd=R; Pooling=true"),
        ("Server=db; pwd = plain;", "Server=db; pwd = R;"),
        ("Uid=app;Pwd={§};a=b", "Uid=app;Pwd=R;a=b"),
        ("user=app pass=§ host=db", "user=app pass=R host=db"),
        ("auth app §", "auth R"),
        ("password\t=\t§", "password\t=\tR"),
        ("{\"password\":\n \"§\"}", "{\"password\":\n \"R\"}"),
        ("GET a\nHello 2 Auth app plain\nGET b", "GET a\nHello 2 Auth R\nGET b"),
        ("user%5Bpassword%5D=§%26§+§&a=b", "user%5Bpassword%5D=R&a=b"),
        ("%70assword=§&a=b", "%70assword=R&a=b"),
        ("a=%7B%22password%22%3A+%22§%22%7D", "a=%7B%22password%22%3A+%22R%22%7D"),
        ("u=db%253A%252F%252Fapp%253A§%2540host", "u=db%253A%252F%252Fapp%253AR%2540host"),
        (r"db:\/\/app:§@host", r"db:\/\/app:R@host"),
        (r"{\u0022password\u0022:\u0022§\u0022}", r"{\u0022password\u0022:\u0022R\u0022}"),
        ("{&quot;password&quot;:&quot;§&quot;}", "{&quot;password&quot;:&quot;R&quot;}"),
        (r#"headers["Password"] = "§""#, r#"headers["Password"] = "R""#),
        ("password: opensesame", "password: R"),
        ("Login { password: abc, port: 5 }", "Login { password: R port: 5 }"),
        ("user: app\npassword: abc\nport: 5", "user: app\npassword: R\nport: 5"),
        ("Authorization: basic abc", "Authorization: R"),
    ] {
        let once = Redaction::SECRETS.text(&template.replace('§', SECRET)).into_owned();
        assert_eq!(once.replace("REDACTED", "R"), expected);
        assert_eq!(Redaction::SECRETS.text(&once), once);
    }

    for statement in ["auth plain", r#""AUTH" "app" "plain""#] {
        let value = redacted(Redaction::SECRETS, "db.statement", text(statement));
        assert!(!value.as_str().unwrap().contains("plain"), "{value:?}");
    }
}

#[test]
fn a_token_in_a_path_is_replaced_and_its_route_stays_one_operation() {
    for route in
        ["/password/reset/§", "/reset/MQ/§/", "/accept-invite/§?a=b", "/api/token/§", "/hooks/§"]
    {
        let [one, other] = [SECRET, "7f3a9c01b7e24d5f8a6c93d1e0b47a52"].map(|token| {
            let name = Redaction::SECRETS.text(&route.replace('§', token)).into_owned();
            assert!(!name.contains(token), "{name}");
            name
        });
        assert_ne!(one, other);
        assert_eq!([shape(&one), shape(&other)], [0, 1].map(|_| Some(route.replace('§', "*"))));
    }
}

#[test]
fn flags_and_the_names_of_steps_stay() {
    for (key, value) in [("user.has_password", "yes"), ("password", "True"), ("first_token", "9ms")]
    {
        assert_eq!(Redaction::SECRETS.value(key, value), value);
    }

    let span = Span { name: "password: retrieve".into(), ..Span::default() };
    let traces = TraceSet { resources: Vec::new(), spans: vec![span] };
    assert_eq!(Redaction::SECRETS.applied_to(&traces).spans, traces.spans);
}

#[test]
fn stored_findings_lose_their_secrets_and_stay_json() {
    const KEY: &str = "raftlens.stored.report";
    let report = |value: &str, statement: &str| {
        let padding = "x".repeat(parts::MAX_BYTES - 60);
        format!(
            r#"{{"a":"{padding}","predicate":{{"key":"db.password","test":{{"equals":"{value}"}}}},"headline":"db.password={value} slows load","statement":"{statement}","slow":8}}"#
        )
    };

    let exact = report(r#"my \"own\" words"#, "SELECT a FROM t WHERE b = 7");
    let span = Span { attributes: parts::split(KEY, &exact), ..Span::default() };
    let mut traces = TraceSet { resources: Vec::new(), spans: vec![span] };
    Redaction::SECRETS.with_sql_literals().apply(&mut traces);

    let expected = report("REDACTED", "SELECT a FROM t WHERE b = ?");
    assert_eq!(parts::join(&traces.spans[0].attributes, KEY), Some(expected));
}

#[test]
fn a_token_is_found_by_the_prefix_of_its_issuer() {
    for prefix in issued::PREFIXES {
        for before in ["rejected ", "/v1/", "next%3D", r"line\n"] {
            let original = format!("{before}{prefix}{SECRET}.");
            let redacted = Redaction::SECRETS.text(&original);
            assert!(redacted.starts_with(&format!("{before}REDACTED-")), "{redacted}");
            assert!(!redacted.contains(SECRET) && redacted.ends_with('.'), "{redacted}");
        }
    }
}

#[test]
fn a_list_of_arguments_loses_its_passwords_and_nothing_else() {
    for (line, expected) in [
        ("/bin/curl -u app:% -H a:b", "/bin/curl -u app:REDACTED -H a:b"),
        ("mysql -p% shop", "mysql -pREDACTED shop"),
        ("mysql -p shop", "mysql -p shop"),
        ("sshpass -p % ssh -p 22", "sshpass -p REDACTED ssh -p 22"),
        ("server -password % -p 80", "server -password REDACTED -p 80"),
    ] {
        let list = |line: &str| Value::from(Vec::from_iter(line.split(' ').map(text)));
        let arguments = list(&line.replace('%', SECRET));
        assert_eq!(redacted(Redaction::SECRETS, "process.command_args", arguments), list(expected));
    }
}

#[test]
fn bound_values_are_redacted_if_their_statement_names_a_secret() {
    for (statement, expected) in
        [("UPDATE users SET password = $1", "REDACTED"), ("UPDATE users SET name = $1", SECRET)]
    {
        let attributes = vec![
            attribute("db.query.parameter.0", text(SECRET)),
            attribute("db.query.text", text(statement)),
        ];
        let span = Span { attributes, ..Span::default() };
        let mut traces = TraceSet { resources: Vec::new(), spans: vec![span] };
        Redaction::SECRETS.apply(&mut traces);
        assert_eq!(traces.spans[0].attributes[0].value, text(expected));
    }
}

#[test]
fn ordinary_text_stays() {
    for ordinary in [
        "https://example.org:8443/users/@app?code=US&key=name",
        "http://[::1]:80/inbox/a@example.org",
        "ssh://git@example.org/repo",
        "registry/app:1.2@sha256:0a1b",
        "invalid token: expired",
        "Bearer token is missing",
        "failed to check authorization: dial tcp: connection refused",
        "authorization: token expired",
        "password: load, password: validate",
        "invalid password: 3 attempts left",
        "read api_key: x509: unknown authority",
        "auth failed for app",
        "AUTH failed",
        "authorization: RBAC: access denied",
        "check password: 10.0.0.1:389: connection refused",
        "/share/2026-annual-report-Final",
        "failed; code=DeadlineExceeded; pass=12; PWD=/srv/app2",
        "/commit/9fceb02d0ae598e95dc970b74767f19372d61af8",
        "https://login.example.org/550e8400-e29b-41d4-a716-446655440000/oauth2",
        "/auth.Verifier/ResendConfirmationMail /verify/ResendConfirmationMail",
        "basic block 7",
        "Token::parse",
        "auth.Service/Password",
        "POST /password/reset?token={token}",
        "SELECT 1 FROM a JOIN b ON a.token = b.token WHERE password = $1 AND secret=?",
        r#"key:"/registry/secrets/default/db" "#,
        "max_tokens=100 status_code=500",
        "Options { password: None, token: None }",
        "Token::parse(input) token={{ .Token }}",
        "password reset for user 7",
        "secret shop-tls-v2-7d9f8b6c5 not found",
        "pod sk-worker-7d9f8b6c5-x2k4j in ASIA_PACIFIC_SOUTHEAST_1",
        "mkdir -p /data && mysql -p shop",
        r#"{"command":"mysql -p","exit":1}"#,
        "curl -u app https://example.org:8443",
        "the user is identified by name",
        "INSERT INTO users (name, password) VALUES ('ida', $1)",
        "UPDATE users SET password = ?, name = 'ida'",
        "Option<Token> and Vec<Secret>",
        "-----BEGIN PUBLIC KEY-----\nMFkwEwYH\n-----END PUBLIC KEY-----",
    ] {
        assert_eq!(Redaction::SECRETS.text(ordinary), ordinary);
    }
}

#[test]
fn attributes_are_redacted_by_their_key() {
    let is_redacted = |key: &str, value: Value| {
        !format!("{:?}", redacted(Redaction::SECRETS, key, value)).contains(SECRET)
    };
    for key in [
        "http.request.header.authorization",
        "http.response.header.set_cookie",
        "http.request.cookie.session",
        "http.request.header.x_hub_signature_256",
        "rpc.grpc.request.metadata.x-api-key",
        "db.password",
        "PGPASSWORD",
        "aws.secretAccessKey",
        "refreshToken",
    ] {
        assert!(is_redacted(key, text(SECRET)), "{key}");
        assert!(is_redacted(key, vec![text(SECRET)].into()), "{key} as a list");
        assert!(is_redacted("headers", vec![attribute(key, text(SECRET))].into()), "nested {key}");
    }
    assert!(is_redacted("url.query", text(&format!("key={SECRET}"))));
    assert!(is_redacted("process.command_args", vec![text("--token"), text(SECRET)].into()));
    for key in ["session.id", "cache.key", "code.signature", "k8s.secret.name", "compiler.pass"] {
        assert!(!is_redacted(key, text(SECRET)), "{key}");
    }
    assert_eq!(redacted(Redaction::SECRETS, "time_to_first_token", Value::Int(7)), Value::Int(7));
}

#[test]
fn tokens_stay_distinguishable_and_passwords_do_not() {
    let of = |key, value| redacted(Redaction::SECRETS, key, text(value));
    assert_eq!(of("api_key", "one"), of("api_key", "one"));
    assert_ne!(of("api_key", "one"), of("api_key", "two"));
    assert_eq!(of("password", "one"), text("REDACTED"));
    assert_eq!(of("authorization", "Basic YXBwOnB3"), text("REDACTED"));
}

#[test]
fn every_part_of_a_trace_is_redacted() {
    let url = format!("https://example.org/?token={SECRET}");
    let attributes = vec![attribute("url", text(&url))];
    let name = ArcStr::from(url);
    let event = SpanEvent {
        time_ns: 1,
        name: name.clone(),
        attributes: attributes.clone(),
        dropped_attributes: 0,
    };
    let span = Span {
        status: Status::Error(name.clone()),
        name,
        events: vec![event],
        attributes: attributes.clone(),
        ..Span::default()
    };
    let mut traces = TraceSet { resources: vec![Resource { attributes }], spans: vec![span] };
    Redaction::SECRETS.apply(&mut traces);
    assert_eq!(format!("{traces:?}").matches("token=REDACTED-").count(), 6);
}

#[test]
fn sql_literals_are_masked_on_request() {
    let masking = Redaction::NONE.with_sql_literals();
    for (statement, expected) in [
        (
            "SELECT a1 FROM t2 WHERE n = 'it''s' AND x > 1.5e3",
            "SELECT a1 FROM t2 WHERE n = ? AND x > ?",
        ),
        (
            r#"INSERT INTO "t" VALUES ("a", 0xff), ("b", 2)"#,
            r#"INSERT INTO "t" VALUES (?, ?), (?, ?)"#,
        ),
        (
            r#"SELECT "a" FROM t WHERE "t"."a" = "u"."b""#,
            r#"SELECT "a" FROM t WHERE "t"."a" = "u"."b""#,
        ),
        ("UPDATE t SET a = $x$é's$x$ WHERE b = $1", "UPDATE t SET a = ? WHERE b = $1"),
        ("DELETE /* it's */ FROM `t 1` WHERE a = 'cut of", "DELETE /* ? */ FROM `t 1` WHERE a = ?"),
        ("/* user='ann' */ SELECT a -- for ann\nFROM t # ann", "/* ? */ SELECT a -- ?\nFROM t # ?"),
        (
            "SELECT /*+ USE_INDEX(t, a) */ a FROM #t --ann",
            "SELECT /*+ USE_INDEX(t, a) */ a FROM #t -- ?",
        ),
        ("Duplicate entry 'O'Neil' for key 'name'", "Duplicate entry '?' for key 'name'"),
        ("Key (email)=(ann@example.org) already exists.", "Key (email)=(?) already exists."),
        ("Failing row contains (7, ann).\nok", "Failing row contains (?).\nok"),
        (
            r#"invalid input syntax for type uuid: "ann""#,
            r#"invalid input syntax for type uuid: "?""#,
        ),
        ("The duplicate key value is (ann).", "The duplicate key value is (?)."),
        ("error 1062 in: insert into t values (7)", "error 1062 in: insert into t values (?)"),
        ("select 3 of 4 items", "select 3 of 4 items"),
    ] {
        assert_eq!(masking.text(statement), expected);
        assert_eq!(Redaction::SECRETS.text(statement), statement);
    }
    assert_eq!(redacted(masking, "db.statement", text("CALL pay(7)")), text("CALL pay(?)"));
    assert_eq!(redacted(masking, "db.query.parameter.0", Value::Int(7)), text("?"));
}

/// A string in any nesting of the shapes that `#[derive(Debug)]` and the standard library write.
enum Wrapped {
    Text(String),
    In(u8, Box<Wrapped>),
}

impl std::fmt::Debug for Wrapped {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        match self {
            Wrapped::Text(text) => text.fmt(f),
            Wrapped::In(0, inner) => Some(inner).fmt(f),
            Wrapped::In(1, inner) => f.debug_tuple("Zeroizing<String>").field(inner).finish(),
            Wrapped::In(2, inner) => f.debug_struct("Mutex").field("data", inner).finish(),
            Wrapped::In(3, inner) => [inner, inner].fmt(f),
            Wrapped::In(4, inner) => (')', inner).fmt(f),
            Wrapped::In(5, inner) => f.debug_map().entry(&"current", inner).finish(),
            Wrapped::In(_, inner) => f.debug_set().entry(inner).finish(),
        }
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        cases: 4_000,
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn debug_output_keeps_no_part_of_a_secret(
        name in prop::sample::select(vec!["password", "api_key", "token", "client_secret", "credentials"]),
        punctuation in prop::collection::vec(prop::sample::select(vec![
            "\"", "'", "\\", "(", ")", "[", "]", "{", "}", ",", " ", "\n", ":", "=", "é",
        ]), 0..6),
        wrappers in prop::collection::vec(0..7_u8, 0..4),
        is_pretty: bool,
        escapes in 0..3_usize,
        kept_bytes in prop::option::of(0..200_usize),
    ) {
        let secret = Wrapped::Text(format!("Q{}Q", punctuation.join("Q")));
        let value = wrappers.into_iter().fold(secret, |inner, kind| Wrapped::In(kind, Box::new(inner)));
        let value = if is_pretty { format!("{value:#?}") } else { format!("{value:?}") };
        let mut original = format!("Login {{ user: \"app\", {name}: {value}, port: 5432 }}");
        // The output as a string in other output, and as the recorder truncates it.
        (0..escapes).for_each(|_| original = format!("{original:?}"));
        if let Some(length) = kept_bytes.filter(|length| original.is_char_boundary(*length)) {
            original.truncate(length);
        }
        let redacted = Redaction::SECRETS.text(&original);
        prop_assert!(!redacted.contains('Q'), "{original} -> {redacted}");
        prop_assert_eq!(redacted.contains("port: 5432"), original.contains("port: 5432"), "{}", &redacted);
    }

    #[test]
    fn no_sequence_of_fragments_panics(fragments in prop::collection::vec(prop::sample::select(vec![
        "http", "://", ":", "@", "@tcp(", "/", "?", "&", ";", "=", "=>", " ", "\n", "\"", "'", "\\", "[",
        "é", "线", ".", "--", "token", "key", "password", "Cookie", "Bearer", "Basic", "AUTH", "eyJhbGciOi",
        "(", ")", "{", ",", "b", "Some", "Password", "identified", "by", "select", "from", "$", "`", "/*", "7", "%3D", "%26",
        "curl", "mysql", "sshpass", " -p", " -u", "-", "into", "values", "set", " for ", "<", ">", "</", "value",
        "PRIVATE KEY-----", "ghp_", "%", ":thin:", "hooks.slack.com/services/", "auth", "is ",
        "+", "\\u0022", "\\n", "&quot;", "]", "/reset/", "pwd", "--", "/*+", "*/", "Duplicate entry '", "ghé",
    ]), 0..14)) {
        let original = fragments.concat();
        let redacted = Redaction::SECRETS.with_sql_literals().text(&original);
        prop_assert!(redacted == original || redacted.contains(['?', 'R']));
        prop_assert!(endpoint(&original).len() <= original.len() * "REDACTED-000000".len() + 8);
    }
}

#[test]
fn header_values_that_a_server_repeats_are_masked() {
    let mut response = b"tenant 1: unknown key abc123def".to_vec();
    mask_echoes(&mut response, [&b"Bearer abc123def"[..], b"1"].into_iter());
    assert_eq!(response, b"tenant 1: unknown key *********");
}

#[test]
fn a_lone_word_and_the_rule_of_a_redis_user_are_passwords() {
    assert_eq!(Redaction::SECRETS.text("bad password: letmein"), "bad password: REDACTED");

    let statement = Redaction::SECRETS.value("db.statement", "ACL SETUSER ann on >letmein ~* +get");
    assert!(statement.starts_with("ACL SETUSER ann on >REDACTED"), "{statement}");
    assert_eq!(Redaction::SECRETS.value("db.statement", "ACL WHOAMI"), "ACL WHOAMI");
}

#[test]
fn a_header_is_found_in_any_kind_of_pair_and_a_key_in_a_sentence() {
    const KEY: &str = "Tq84mWx27LpZ5vRk93Hd";
    for text in [
        format!("[(b'host', b'api'), (b'x-api-key', b'{KEY}')]"),
        format!("[(b'cookie', b'sessionid={KEY}')]"),
        format!(r#"[["host","api"],["x-api-key","{KEY}"]]"#),
        format!("Incorrect API key provided: {KEY}. See the dashboard."),
    ] {
        assert!(!Redaction::SECRETS.text(&text).contains(KEY), "{text}");
    }

    for text in [r#"["authorization","content-type"]"#, "no API key provided: set one first"] {
        assert_eq!(Redaction::SECRETS.text(text), text);
    }
}
