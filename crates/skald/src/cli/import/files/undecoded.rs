//! Keeps text that could not be decoded out of the store, where nobody could search for it or mend it.
//!
//! Decoders put U+FFFD in the place of such bytes. An entry may be made of several records, and of a table's header, so it is the entries
//! that are checked for that character.

use super::format::Metadata;
use encoding_rs::Encoding;
use skald_model::Labels;

pub fn is_in(text: &str) -> bool {
    text.contains(char::REPLACEMENT_CHARACTER)
}

pub fn is_in_entry(labels: &Labels, line: &str, metadata: &Metadata<'_>) -> bool {
    // A file's name is not its text.
    let in_labels = labels.iter().any(|(name, value)| name != "filename" && is_in(value));
    in_labels || is_in(line) || metadata.iter().any(|(name, value)| is_in(name) || is_in(value))
}

/// With a wrong encoding, other lines and their times may be misread too.
pub fn shows_wrong_encoding(head: &str) -> bool {
    let damaged = head.lines().filter(|line| is_in(line)).count();
    damaged * 2 > head.lines().filter(|line| !line.is_ascii()).count()
}

pub fn advice(encoding: &'static Encoding) -> String {
    format!(
        "it is not {}; name the file's encoding, such as --encoding cp949 or cp1252, or accept the damage with --replace-invalid",
        encoding.name()
    )
}
