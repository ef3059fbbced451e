//! Compares keys regardless of case and separators.

/// Normalizes a key: lowercase, without separators.
pub fn normalize_key(key: &str) -> String {
    // Fast path: nearly all keys are ASCII, and this runs for every key of every span.
    if key.is_ascii() {
        let mut plain = key.to_ascii_lowercase();
        plain.retain(|character| character.is_ascii_alphanumeric() || character == '.');
        return plain;
    }
    key.chars()
        .filter(|character| character.is_alphanumeric() || *character == '.')
        .flat_map(char::to_lowercase)
        .collect()
}

/// Returns whether a key normalizes to `name`.
pub fn key_matches(key: &str, name: &str) -> bool {
    // Separators are few, so the length rejects most keys.
    if key.len() < name.len() || key.len() > 2 * name.len() {
        return false;
    }
    let characters = key.bytes().filter(|byte| byte.is_ascii_alphanumeric());
    characters.map(|byte| byte.to_ascii_lowercase()).eq(name.bytes())
}
