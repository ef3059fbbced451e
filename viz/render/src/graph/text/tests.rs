//! Tests of text width, wrapping and truncation across the scripts used in names and notes.

use super::*;

#[test]
fn latin_is_as_wide_as_arial() {
    // 500+278+556+222 and so on: "call" = c500 a557 l223 l223.
    assert!((Line::new("call", 10.0).width - 15.03).abs() < 0.01);
    assert!(Line::new("call", 10.0).max_width > Line::new("call", 10.0).width);
}

#[test]
fn ideographs_and_emoji_take_full_width() {
    assert_eq!(Line::new("读取", 12.0).width, 24.0);
    assert!(Line::new("🦀", 12.0).width >= 12.0);
    assert_eq!(Line::new("e\u{301}", 12.0).width, Line::new("e", 12.0).width);
}

#[test]
fn wrapped_lines_fit_and_lose_nothing() {
    let title = "post_pending_read_index_on_replica::ready_to_handle";
    let lines = wrap(title, 12.0, 150.0, 4);
    assert!(lines.len() > 1 && lines.iter().all(|line| line.max_width <= 150.0));
    let joined: String = lines.iter().map(|line| line.text.as_str()).collect();
    assert_eq!(joined, title);
}

#[test]
fn overflowing_text_ends_in_an_ellipsis() {
    for text in ["x".repeat(100_000), "读".repeat(900), "a b ".repeat(400)] {
        let lines = wrap(&text, 12.0, 100.0, 3);
        assert!(lines.len() <= 3 && lines.iter().all(|line| line.max_width <= 100.0));
        assert!(lines.last().unwrap().text.ends_with('…'), "{lines:?}");
    }
}

#[test]
fn control_characters_become_blanks() {
    assert_eq!(printable("a\0b\u{1b}[31m\u{202e}c\nd"), "a b [31mc d");
    assert_eq!(wrap("", 12.0, 100.0, 3), [Line::new("", 12.0)]);
}

#[test]
fn grapheme_clusters_are_not_split() {
    for character in ["👩‍👩‍👧‍👦", "🇩🇪", "👍🏽", "❤️", "1️⃣", "🏴󠁧󠁢󠁥󠁮󠁧󠁿", "e\u{301}\u{323}", "नि", "각"]
    {
        let line = Line::new(character, 10.0);
        assert!(line.width <= 14.0 && line.width <= line.max_width, "{character}: {line:?}");
        // At any width, a grapheme cluster is kept whole or dropped.
        let text = character.repeat(20);
        for room in 10..80 {
            let short = Line::truncated(&text, 10.0, f64::from(room)).text;
            let kept = short.trim_end_matches('…');
            assert_eq!(
                kept,
                character.repeat(kept.len() / character.len()),
                "{character} in {room}"
            );
        }
        for line in wrap(&text, 10.0, 90.0, 30) {
            let kept = line.text.trim_end_matches('…');
            assert_eq!(kept, character.repeat(kept.len() / character.len()), "{character}");
        }
    }
}

#[test]
fn no_line_begins_with_a_closing_mark() {
    let text = "读取索引，请求队列。（等待应用）「快照」！完成；结束：再来？是的、好的。";
    for room in 20..120 {
        for line in wrap(text, 10.0, f64::from(room), 40) {
            let (first, last) = (line.text.chars().next(), line.text.chars().last());
            assert!(!first.is_some_and(|c| "，。）」！；：？、".contains(c)), "{line:?}");
            assert!(!last.is_some_and(|c| "（「".contains(c)), "{line:?}");
        }
    }
}

#[test]
fn first_strong_character_sets_line_direction() {
    for text in ["קריאה", "قراءة محلية", "1. קריאה read", "(قراءة) x"] {
        assert!(Line::new(text, 10.0).is_right_to_left(), "{text}");
    }
    for text in ["read קריאה", "", "123", "读取", "→ x"] {
        assert!(!Line::new(text, 10.0).is_right_to_left(), "{text}");
    }
    assert!(
        Line::new("read קריאה", 10.0).has_right_to_left()
            && !Line::new("read", 10.0).has_right_to_left()
    );
}

#[test]
fn combining_marks_are_limited_to_line_height() {
    let tower = format!("a{}b", "\u{301}".repeat(100_000));
    assert_eq!(Line::new(&tower, 10.0).text, "a\u{301}\u{301}\u{301}\u{301}b");
    assert_eq!(wrap(&tower, 10.0, 100.0, 2).len(), 1);
}

#[test]
fn long_text_is_truncated_before_measuring() {
    let long = "👩‍👩‍👧‍👦".repeat(50_000);
    assert!(wrap(&long, 10.0, 100.0, 3).last().unwrap().text.ends_with('…'));
}
