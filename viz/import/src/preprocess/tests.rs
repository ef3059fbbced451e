//! Tests of macro expansion, preserved text and error locations.

use expect_test::expect;

use super::*;

fn expanded(text: &str) -> String {
    run(text.to_owned(), None, &[], MAX_LENGTH).unwrap().text
}

#[test]
fn macros_are_expanded() {
    let table = [
        ("#define A b\nA AA \"A\" A1", "b AA \"A\" b1".replace("b1", "A1")),
        ("#define f(x, y) <x> y: x\nf(a, (b, c)) f", "<a> (b, c): a f".to_owned()),
        ("#define f(x) x\n#define g f\ng(1)", "1".to_owned()),
        ("#define A A b\nA", "A b".to_owned()),
        ("#define A B\n#define B A\nA B", "A B".to_owned()),
        ("#define f(a, ...) a:__VA_ARGS__\nf(1, 2, 3) f(1)", "1:2, 3 1:".to_owned()),
        ("#define s(x) #x\n#define j(x) a##x ## b\ns(q) j(c)", "\"q\" acb".to_owned()),
        ("#define A \\\n  b\nA", "b".to_owned()),
        ("#define A \\\r\r\n  b\r\r\nA", "b".to_owned()),
        ("#define A b\n#undef A\nA", "A".to_owned()),
        ("#define e() [x]\ne()", "[x]".to_owned()),
        ("#define f(x) {x}\nf(a\n  b)", "{a b}".to_owned()),
        ("#define f(x) {x}\nf(a\n#define g h\ng", "f(a\nh".to_owned()),
        ("#define A b // why\nA /* A */ A // A", "b /* A */ b // A".to_owned()),
    ];
    for (text, expected) in table {
        assert_eq!(expanded(text).trim(), expected, "{text}");
    }
}

#[test]
fn later_lines_of_a_label_are_expanded_and_nothing_else_of_it() {
    let text = "#define field(n, t) <n> n: t\\l\n\
        a [label=\"{field(x,y)|\n  field(日志, // Log) |\n #define |\n field(b, c)}\", t=\"field(1,2)\"]";
    let expected = "a [label=\"{field(x,y)|\n  <日志> 日志: // Log\\l |\n #define |\n <b> b: c\\l}\", \
        t=\"field(1,2)\"]";
    assert_eq!(expanded(text), expected);
}

#[test]
fn conditions_choose_lines() {
    let text = "#define A 2\n#if 0\n0\n#elif A == 2 && !defined(B)\n1\n#if 1\n2\n#else\n3\n#endif\n\
        #else\n4\n#endif\n#ifdef A\n5\n#endif\n#ifndef A\n6\n#include \"none\"\n#endif";
    assert_eq!(expanded(text).split_whitespace().collect::<String>(), "125");
}

#[test]
fn a_directive_is_obeyed_after_any_html_string_or_comment() {
    let statements = [
        "a [label=<a 12\" pipe>]",
        "a [label=<a 12\" pipe>, tooltip=\"wide\"]",
        "a [label=<<B>12\"</B>\n pipe>]",
        "a [label=<src/*.rs>]",
        "a [label=<http://host>, tooltip=\"two\nlines\"]",
        "a # a 12\" pipe",
        "#define OPEN <\na [label=OPEN 12\" pipe>]",
    ];
    for statement in statements {
        let text = expanded(&format!("{statement}\n#ifdef X\nhidden\n#else\nshown\n#endif"));
        assert!(text.ends_with("\nshown") && !text.contains("hidden"), "{text}");
    }
}

#[test]
fn an_html_string_has_macros_and_directives() {
    let text = "#define W wide\na [label=<<TD ID=\"W\">W 1\" W\n#if 0\nno\n#endif\n</TD>>]";
    assert_eq!(expanded(text), "a [label=<<TD ID=\"W\">wide 1\" wide\n</TD>>]");
}

#[test]
fn a_file_without_directives_is_left_alone() {
    let text = "# 1 \"x\"\ndigraph { a \\\n // #define\n }";
    assert_eq!(run(text.to_owned(), None, &[], MAX_LENGTH).unwrap(), Source::plain(text, None));
}

#[test]
fn positions_map_to_the_original_files() {
    let dir = std::env::temp_dir().join(format!("raftlens-preprocess-{}", std::process::id()));
    std::fs::create_dir_all(dir.join("styles")).unwrap();
    std::fs::write(dir.join("styles/styles.h"), "#define red color=\"red\"\nnode [shape=box\n")
        .unwrap();
    std::fs::write(dir.join("self.h"), "#include \"self.h\"\n").unwrap();
    let file = dir.join("a.dot");
    let read = |text: &str| run(text.to_owned(), Some(&file), &[dir.join("styles")], MAX_LENGTH);
    let source = read("digraph {\n#include \"styles.h\"\n]\n  a [red] b\n  c @\n}").unwrap();
    let at = |text: &str| {
        let (file, line, column) = source.location(source.text.find(text).unwrap());
        (file.unwrap().rsplit('/').next().unwrap().to_owned(), line, column)
    };
    assert_eq!(at("shape"), ("styles.h".to_owned(), 2, 7));
    assert_eq!(at("]\n"), ("a.dot".to_owned(), 3, 1));
    assert_eq!(at("\"red"), ("a.dot".to_owned(), 4, 1));
    assert_eq!(at("@"), ("a.dot".to_owned(), 5, 5));
    let errors = [
        (
            "#include \"self.h\"",
            expect![[
                r#"DIR/self.h: line 1, column 1: #include "self.h": too many nested includes; is there a cycle?"#
            ]],
        ),
        (
            "\n#include \"none.h\"",
            expect![[
                r#"DIR/a.dot: line 2, column 1: #include "none.h": file not found; put it next to this file, or pass its directory with -I"#
            ]],
        ),
        (
            "#include none",
            expect!["DIR/a.dot: line 1, column 1: #include none: expected a quoted file name"],
        ),
        ("#if 1\n", expect!["DIR/a.dot: line 1, column 1: unterminated #if: close it with #endif"]),
        ("#endif", expect!["DIR/a.dot: line 1, column 1: #endif without #if: remove it"]),
        (
            "#if (\n#endif",
            expect![
                "DIR/a.dot: line 1, column 1: #if (: invalid condition; use numbers, names, defined(NAME), !, &&, ||, == and !="
            ],
        ),
        (
            "#define f(x) x\nf(1,2)",
            expect![
                "DIR/a.dot: line 2, column 1: wrong number of arguments for macro f: expected 1"
            ],
        ),
        ("#define 1", expect!["DIR/a.dot: line 1, column 1: #define 1: expected a macro name"]),
        ("#error no", expect!["DIR/a.dot: line 1, column 1: #error: no"]),
    ];
    for (text, expected) in errors {
        let error = read(text).unwrap_err().to_string();
        expected.assert_eq(&error.replace(dir.to_str().unwrap(), "DIR"));
    }
    std::fs::remove_dir_all(dir).unwrap();
}

#[test]
#[ignore = "long: a large input"]
fn expansion_is_bounded_long_test() {
    // Each macro expands to ten of the previous one, a billion in total.
    let mut text = "#define a0 xxxxxxxxxx\n".to_owned();
    for level in 1..10 {
        let ten = format!("a{} ", level - 1).repeat(10);
        text.push_str(&format!("#define a{level} {ten}\n"));
    }
    let error = run(text + "a9", None, &[], MAX_LENGTH).unwrap_err().to_string();
    assert!(error.contains("MB of text"), "{error}");
    let open = format!("#define f(x) x\n{}", "f(\n".repeat(5_000));
    assert!(run(open, None, &[], MAX_LENGTH).is_err());
}
