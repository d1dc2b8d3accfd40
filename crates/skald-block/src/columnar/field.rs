//! Fields that have a page of their own, and the values that the filters get.

use super::{FieldChoice, SLOT, Syntax, split};
use crate::filter::VALUE_BYTES_MAX;
use crate::wire::{Reader, put_bytes};
use crate::{Extent, FormatError};
use std::sync::Arc;

/// Maximum number of fields with their own page in a block, and the longest key path of one.
pub(crate) const FIELD_PAGES_MAX: usize = 64;
pub(super) const PATH_BYTES_MAX: usize = 255;

/// A field of JSON or logfmt lines.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FieldName {
    /// Its keys from the outermost object inwards, with a slot marker between them.
    pub(super) path: Box<[u8]>,
    pub(super) syntax: Syntax,
}

/// The values of one field in a block.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct FieldPage {
    pub name: Arc<FieldName>,
    pub extent: Extent,
}

impl FieldName {
    /// Whether [`super::ColumnarFrame::project`] may read this field.
    pub fn is_chosen(&self, choice: &dyn FieldChoice) -> bool {
        let keys: Vec<&[u8]> = self.path.split(|byte| *byte == SLOT).collect();
        !choice.reduces(self.syntax) || (1..=keys.len()).any(|depth| choice.needs(&keys[..depth]))
    }

    pub(crate) fn put(&self, out: &mut Vec<u8>) {
        out.push(self.syntax as u8);
        put_bytes(out, &self.path);
    }

    pub(crate) fn take(reader: &mut Reader<'_>) -> Result<Self, FormatError> {
        let syntax = Syntax::numbered(reader.u8()?).ok_or_else(|| reader.malformed("a field has an unknown syntax"))?;
        Ok(FieldName { path: reader.bytes()?.into(), syntax })
    }
}

impl std::fmt::Display for FieldName {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let dotted: Vec<u8> = self.path.iter().map(|byte| if *byte == SLOT { b'.' } else { *byte }).collect();
        write!(f, "{}", dotted.escape_ascii())
    }
}

/// The field values of a block whose lines are all JSON or logfmt, and in which a plain value has only one way to be written.
pub(crate) struct FieldValues<'a> {
    /// Each value at least once.
    pub(crate) distinct: Vec<&'a [u8]>,
    pub(crate) has_json: bool,
}

impl<'a> FieldValues<'a> {
    /// `syntaxes` has those of all lines.
    pub(super) fn new(syntaxes: &[Option<Syntax>], distinct: Vec<&'a [u8]>) -> Option<Self> {
        let are_known = syntaxes.iter().all(Option::is_some) && !distinct.iter().any(|value| may_hide_plain_text(value));
        are_known.then(|| FieldValues { distinct, has_json: syntaxes.contains(&Some(Syntax::Json)) })
    }

    pub(crate) fn of_lines(lines: &'a [u8], ends: &[u32]) -> Option<Self> {
        let (mut syntaxes, mut values, mut slots) = (Vec::new(), Vec::new(), Vec::new());
        for line in super::cut(lines, ends) {
            syntaxes.push(split::split(line, &mut slots));
            values.extend(slots.iter().map(|slot| &line[slot.clone()]));
        }
        FieldValues::new(&syntaxes, values)
    }
}

/// Whether a value has an escape for a character that needs none, such as `\/` or `\u0041`, and may be short without its escapes.
fn may_hide_plain_text(value: &[u8]) -> bool {
    let mut bytes = value.iter();
    value.len() <= 6 * VALUE_BYTES_MAX
        && value.contains(&b'\\')
        && std::iter::from_fn(|| bytes.position(|byte| *byte == b'\\').and_then(|_| bytes.next()))
            .any(|escaped| !b"\"\\bfnrt".contains(escaped))
}
