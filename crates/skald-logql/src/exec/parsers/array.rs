//! The elements of JSON arrays, for `any` and `unnest`.
//!
//! No parser makes a label of an array, so it is looked up in the line, under the name that `json` would give it. A plain value counts as an
//! array of one, and a name may lead through arrays: `items_sku` has the `sku` of each element of `items`.

use super::extract::cleaned;
use super::json::{Escapes, Reader, push_path, unescape};
use crate::exec::RowLabels;
use crate::exec::batch::text;
use std::borrow::Cow;

/// Deeper values are passed over.
const DEPTH_MAX: usize = 16;

pub(crate) enum Element<'a> {
    Plain(Cow<'a, [u8]>),
    /// As it is written.
    Object(&'a [u8]),
}

/// Visits the elements that an entry has under `name`. They are in the label of that name, in an element that was unnested, or in the first
/// of `lines` that has the name.
pub(crate) fn each_element<'a>(name: &str, row: &'a RowLabels, lines: &[&'a [u8]], visit: &mut dyn FnMut(Element<'a>)) {
    let mut search = Search { name: name.as_bytes(), path: Vec::new(), visit, is_found: false };
    if let Some(value) = row.get(name).filter(|value| !value.is_empty()) {
        if !value.starts_with(b"[") || serde_json::from_slice::<serde::de::IgnoredAny>(value).is_err() {
            return (search.visit)(Element::Plain(value.into()));
        }
        search.path.extend_from_slice(search.name);
        return search.walk(value, 0);
    }
    if let Some((array, object)) = row.unnested().rev().find(|(array, _)| leads_to(array, search.name)) {
        search.path.extend_from_slice(array);
        return search.walk(object, 0);
    }
    for line in lines {
        if let Some(start) = memchr::memchr(b'{', line).filter(|_| !search.is_found) {
            search.walk(&line[start..], 0);
        }
    }
}

impl Element<'_> {
    /// Gives the entry the labels of this element of `array`.
    pub(crate) fn set_labels(&self, array: &str, row: &mut RowLabels) {
        match self {
            Element::Plain(value) => row.set_parsed(array.as_bytes(), value),
            Element::Object(object) => {
                row.remove_label(array);
                row.push_unnested(array, object);
                set_members(object, &mut array.as_bytes().to_vec(), row, 0);
            }
        }
    }
}

struct Search<'s, 'a> {
    name: &'s [u8],
    /// The name of the value that is being walked.
    path: Vec<u8>,
    visit: &'s mut dyn FnMut(Element<'a>),
    is_found: bool,
}

impl<'a> Search<'_, 'a> {
    fn walk(&mut self, value: &'a [u8], depth: usize) {
        let is_named = self.path == self.name;
        self.is_found |= is_named;
        match value {
            _ if depth > DEPTH_MAX || !leads_to(&self.path, self.name) => {}
            [b'[', ..] => items(value).for_each(|(_, element)| self.walk(element, depth + 1)),
            [b'{', ..] if is_named => (self.visit)(Element::Object(value)),
            [b'{', ..] => {
                let len = self.path.len();
                for (key, member) in items(value) {
                    push_path(&mut self.path, &plain(key));
                    self.walk(member, depth + 1);
                    self.path.truncate(len);
                }
            }
            _ if is_named && value != b"null" => (self.visit)(Element::Plain(plain(value))),
            _ => {}
        }
    }
}

/// Whether `name` is that of the value at `path`, or of one inside it.
fn leads_to(path: &[u8], name: &[u8]) -> bool {
    path.is_empty() || matches!(name.strip_prefix(path), Some([] | [b'_', ..]))
}

fn set_members(object: &[u8], path: &mut Vec<u8>, row: &mut RowLabels, depth: usize) {
    let len = path.len();
    for (key, member) in items(object) {
        if depth > DEPTH_MAX || row.is_full() {
            return;
        }
        push_path(path, &plain(key));
        match member {
            [b'{', ..] => set_members(member, path, row, depth + 1),
            [b'[', ..] | b"null" => {}
            _ => row.add_derived(&text(path), &plain(member)),
        }
        path.truncate(len);
    }
}

/// The keys and values of an object as they are written, or the elements of an array with empty keys. They end at a syntax error.
fn items(block: &[u8]) -> impl Iterator<Item = (&[u8], &[u8])> {
    let mut reader = Reader::new(block);
    let mut before = block[0];
    std::iter::from_fn(move || {
        let mut after = |mark| {
            reader.open(mark)?;
            let first = reader.token()?;
            reader.raw_value(first).ok()
        };
        let first = after(std::mem::replace(&mut before, b','))?;
        Some(if block[0] == b'{' { (first, after(b':')?) } else { (&[][..], first) })
    })
}

/// The value that `json` makes of a string, a number or a boolean.
fn plain(written: &[u8]) -> Cow<'_, [u8]> {
    let [b'"', string @ .., b'"'] = written else { return cleaned(written) };
    if !string.contains(&b'\\') {
        return cleaned(string);
    }
    let mut value = Vec::new();
    Cow::Owned(if unescape(string, Escapes::Json, &mut value) { cleaned(&value).into_owned() } else { Vec::new() })
}
