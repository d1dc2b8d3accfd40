use crate::ast::LabelReplace;
use crate::exec::label_set::LabelSet;
use crate::exec::pattern;
use regex::bytes::Regex;

#[derive(Debug)]
pub(crate) struct Replacer {
    regex: Regex,
    src: String,
    dst: String,
    replacement: String,
}

impl Replacer {
    /// The error is a message for the user.
    pub(crate) fn compile(replace: &LabelReplace) -> Result<Self, String> {
        let regex = pattern::compile_anchored(&replace.regex)?;
        let (src, dst, replacement) = (replace.src.clone(), replace.dst.clone(), replace.replacement.clone());
        Ok(Replacer { regex, src, dst, replacement })
    }

    /// Sets the destination if the whole source value matches. An empty result removes it.
    pub(crate) fn replace(&self, labels: &mut LabelSet) {
        let value = labels.get(&self.src).unwrap_or_default();
        let Some(captures) = self.regex.captures(value.as_bytes()) else { return };
        let mut expanded = Vec::new();
        captures.expand(self.replacement.as_bytes(), &mut expanded);
        labels.remove(&self.dst);
        if !expanded.is_empty() {
            labels.set(&self.dst, &String::from_utf8_lossy(&expanded));
        }
    }
}
