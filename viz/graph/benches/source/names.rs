//! Names as the compiler prints them in MIR, and as they are compared.

/// Traits whose methods are called implicitly, by operators, loops, scope ends and attributes.
const IMPLICIT: &[&str] = &[
    "BitAnd",
    "BitAndAssign",
    "BitOr",
    "BitOrAssign",
    "BitXor",
    "BitXorAssign",
    "DivAssign",
    "MulAssign",
    "Shl",
    "Shr",
    "IntoFuture",
    "Add",
    "AddAssign",
    "Deref",
    "DerefMut",
    "Div",
    "Drop",
    "Eq",
    "Index",
    "IndexMut",
    "IntoIterator",
    "Iterator",
    "Mul",
    "Neg",
    "Not",
    "Ord",
    "PartialEq",
    "PartialOrd",
    "Rem",
    "Sub",
    "SubAssign",
    "Message",
    "Debug",
    "Display",
    "Default",
    "Hash",
    "Future",
];

pub(crate) fn is_implicit(name: &str) -> bool {
    IMPLICIT.contains(&name)
}

/// A callee.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum Callee<'a> {
    /// `module::Type::f`, without generics.
    Path(Vec<String>),
    /// `<Type as Trait>::f`.
    OfTrait(&'a str, &'a str, String),
}

/// Parses a callee such as `peer::Peer::<E>::inspect` or `<E as Engine>::snapshot`.
pub(crate) fn callee(text: &str) -> Option<Callee<'_>> {
    if let Some(inner) = text.strip_prefix('<') {
        let end = closing(inner)?;
        let method = inner[end + 1..].strip_prefix("::")?;
        let method = without_generics(method);
        // A function that is nested in the method.
        if let Some((_, inner)) = method.rsplit_once("::") {
            return Some(Callee::Path(vec![inner.to_owned()]));
        }
        let (self_type, trait_name) = split_as(&inner[..end])?;
        return Some(Callee::OfTrait(self_type, trait_name, method));
    }
    // `peer::snapshot::<impl peer::Peer<E>>::f`.
    // Elsewhere `<impl ..>` is an argument.
    if let Some(at) = text.find("<impl ")
        && let inner = &text[at + 6..]
        && let Some(end) = closing(inner)
        && let Some(method) = inner[end + 1..].strip_prefix("::")
    {
        return Some(Callee::Path(vec![last(&inner[..end]), without_generics(method)]));
    }
    let plain = without_generics(text);
    Some(Callee::Path(plain.split("::").map(str::to_owned).collect()))
}

/// Returns the offset of the `>` that matches a `<` just before `text`.
fn closing(text: &str) -> Option<usize> {
    let mut depth = 0usize;
    let bytes = text.as_bytes();
    for (at, byte) in bytes.iter().enumerate() {
        match byte {
            b'<' => depth += 1,
            b'>' if at > 0 && bytes[at - 1] == b'-' => {}
            b'>' if depth == 0 => return Some(at),
            b'>' => depth -= 1,
            _ => {}
        }
    }
    None
}

/// The two sides of ` as `, outside of brackets.
fn split_as(text: &str) -> Option<(&str, &str)> {
    let mut depth = 0usize;
    let bytes = text.as_bytes();
    for (at, byte) in bytes.iter().enumerate() {
        match byte {
            b'<' | b'(' => depth += 1,
            b'>' if at > 0 && bytes[at - 1] == b'-' => {}
            b'>' | b')' => depth = depth.saturating_sub(1),
            b' ' if depth == 0 && text[at..].starts_with(" as ") => {
                return Some((&text[..at], &text[at + 4..]));
            }
            _ => {}
        }
    }
    None
}

/// Removes generic arguments, including the `::` of a turbofish.
fn without_generics(text: &str) -> String {
    let mut plain = String::new();
    let mut depth = 0usize;
    let mut before = ' ';
    for character in text.chars() {
        match character {
            '<' => depth += 1,
            '>' if before == '-' => {}
            '>' => depth = depth.saturating_sub(1),
            other if depth == 0 => plain.push(other),
            _ => {}
        }
        before = character;
    }
    plain.replace("::::", "::").trim_end_matches("::").to_owned()
}

/// Returns the type behind a `Box`, an `Arc` or an `Rc`.
pub(crate) fn pointee(ty: &str) -> Option<&str> {
    let (pointer, inner) = ty.split_once('<')?;
    matches!(last(pointer).as_str(), "Box" | "Arc" | "Rc").then(|| inner.strip_suffix('>'))?
}

/// Returns the last path segment of a type, ignoring references and generics. Slices and tuples have
/// the names that the source reader gives them.
pub(crate) fn last(ty: &str) -> String {
    let mut ty = ty.trim().trim_start_matches('&');
    if ty.starts_with('\'') {
        ty = ty.split_once(' ').map_or(ty, |(_, rest)| rest);
    }
    for prefix in ["mut ", "(dyn ", "dyn "] {
        ty = ty.strip_prefix(prefix).unwrap_or(ty);
    }
    match ty.chars().next() {
        Some('[') => return "Vec".to_owned(),
        Some('(') => return "(,)".to_owned(),
        _ => {}
    }
    let plain = without_generics(ty);
    let plain = plain.split([' ', ',', ')']).next().unwrap_or(&plain);
    plain.rsplit("::").next().unwrap_or(plain).to_owned()
}
