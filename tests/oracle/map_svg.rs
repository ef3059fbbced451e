//! Reads the SVG of a map back: its rows with their figures, and the places of its boxes, texts and lines.

use roxmltree::{Document, Node};

/// A rectangle as left, top, right and bottom, in pixels.
type Area = [f64; 4];

/// One node, with the figures beside it.
#[derive(Debug)]
pub(crate) struct Row {
    pub(crate) title: String,
    /// The further texts in its box.
    pub(crate) texts: Vec<String>,
    pub(crate) figures: Vec<String>,
    pub(crate) is_finding: bool,
    /// The reads on its edges.
    pub(crate) arriving: u64,
    pub(crate) leaving: u64,
    pub(crate) area: Area,
}

impl Row {
    pub(crate) fn count(&self) -> u64 {
        let text = if self.is_exit() { &self.title } else { &self.texts[0] };
        text.split(' ').next().unwrap().replace(',', "").parse().unwrap()
    }

    pub(crate) fn is_exit(&self) -> bool {
        self.title.ends_with(" failed") || self.title.ends_with(" unfinished")
    }
}

fn has_class(node: Node<'_, '_>, class: &str) -> bool {
    node.attribute("class").is_some_and(|all| all.split(' ').any(|one| one == class))
}

fn number(node: Node<'_, '_>, key: &str) -> f64 {
    node.attribute(key).unwrap().parse().unwrap()
}

fn box_area(node: Node<'_, '_>) -> Area {
    let shape = node.descendants().find(|it| has_class(*it, "shape")).unwrap();
    let (x, y) = (number(shape, "x"), number(shape, "y"));
    [x, y, x + number(shape, "width"), y + number(shape, "height")]
}

fn text_area(text: Node<'_, '_>) -> Area {
    let (width, size) = (number(text, "textLength"), number(text, "font-size"));
    let left = match text.attribute("text-anchor") {
        Some("end") => number(text, "x") - width,
        Some("middle") => number(text, "x") - width / 2.0,
        _ => number(text, "x"),
    };
    [left, number(text, "y") - 0.75 * size, left + width, number(text, "y") + 0.2 * size]
}

/// Returns the area of each piece of a line. Its ends touch their boxes, and so have no cap.
fn line_areas(line: Node<'_, '_>) -> Vec<Area> {
    let style = line.attribute("style").unwrap_or("stroke-width:1px");
    let half = style["stroke-width:".len()..style.len() - 2].parse::<f64>().unwrap() / 2.0;

    let numbers =
        line.attribute("d").unwrap().split(['M', 'L', 'H', ' ']).filter(|it| !it.is_empty());
    let mut numbers = Vec::from_iter(numbers.map(|it| it.parse::<f64>().unwrap()));
    if numbers.len() == 3 {
        numbers.push(numbers[1]);
    }

    let points = Vec::from_iter(numbers.chunks(2));
    let piece = |ends: &[&[f64]]| {
        let ([x0, y0], [x1, y1]) = ([ends[0][0], ends[0][1]], [ends[1][0], ends[1][1]]);
        assert!(x0 == x1 || y0 == y1, "a diagonal");
        let [dx, dy] = if x0 == x1 { [half, 0.0] } else { [0.0, half] };
        [x0.min(x1) - dx, y0.min(y1) - dy, x0.max(x1) + dx, y0.max(y1) + dy]
    };
    points.windows(2).map(piece).collect()
}

fn overlap(one: Area, other: Area) -> bool {
    (0..2).all(|axis| one[axis] + 0.1 < other[axis + 2] && other[axis] + 0.1 < one[axis + 2])
}

/// Asserts that a map fits a page, and that no line crosses a box or a text, and no text another.
pub(crate) fn assert_is_legible(svg: &str, name: &str) {
    let document = Document::parse(svg).unwrap();
    let root = document.root_element();
    assert!(number(root, "width") == 880.0 && number(root, "height") <= 1_100.0, "{name}");

    let texts = Vec::from_iter(root.descendants().filter(|it| it.has_tag_name("text")));
    for (at, text) in texts.iter().enumerate() {
        let (area, words) = (text_area(*text), text.text().unwrap());
        assert!(
            number(*text, "font-size") >= 11.0 && area[0] >= 0.0 && area[2] <= 880.0,
            "{name}: {words}"
        );
        for other in &texts[..at] {
            assert!(!overlap(area, text_area(*other)), "{name}: {words} is on {:?}", other.text());
        }
    }

    let boxes = root.descendants().filter(|it| has_class(*it, "box")).map(box_area);
    let obstacles = Vec::from_iter(boxes.chain(texts.iter().copied().map(text_area)));
    for line in root.descendants().filter(|it| has_class(*it, "line") || has_class(*it, "guide")) {
        for piece in line_areas(line) {
            let crossed = obstacles.iter().find(|area| overlap(piece, **area));
            assert_eq!(crossed, None, "{name}: {:?}", line.attribute("d"));
        }
    }
}

/// Returns the rows from top to bottom. The first has the totals.
pub(crate) fn rows(svg: &str) -> Vec<Row> {
    let document = Document::parse(svg).unwrap();
    let texts = |node: Node<'_, '_>, class: Option<&str>| {
        let all = node.descendants().filter(|it| it.has_tag_name("text"));
        let wanted = all.filter(|it| class.is_none_or(|class| has_class(*it, class)));
        Vec::from_iter(wanted.map(|it| it.text().unwrap().to_owned()))
    };

    let mut rows = Vec::new();
    for node in document.descendants().filter(|it| has_class(*it, "box")) {
        let id = node.attribute("id");
        let with =
            |key: &'static str| document.descendants().filter(move |it| it.attribute(key) == id);
        let reads = |key| with(key).map(|edge| number(edge, "data-count") as u64).sum();

        let mut own = texts(node, None);
        rows.push(Row {
            title: own.remove(0),
            texts: own,
            figures: with("data-of").flat_map(|row| texts(row, Some("figure"))).collect(),
            is_finding: has_class(node, "finding"),
            arriving: reads("data-to"),
            leaving: reads("data-from"),
            area: box_area(node),
        });
    }
    rows
}

/// Parses a time such as `12.3 ms` into nanoseconds.
pub(crate) fn nanoseconds(text: &str) -> f64 {
    let (number, unit) = text.split_once(' ').unwrap_or((text, "ns"));
    let power = ["ns", "µs", "ms", "s"].iter().position(|known| *known == unit).unwrap();
    number.replace(',', "").parse::<f64>().unwrap() * 1e3_f64.powi(power as i32)
}
