//! Escapes control characters in untrusted text, so that a terminal does not interpret them.

use std::borrow::Cow;

/// How control characters are handled.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Controls {
    /// Unchanged, for output to a program or a file.
    Keep,
    /// Escaped as in a query, such as `\x1b`.
    Show,
    /// Escaped, except for colour codes.
    ShowAllButColors,
}

impl Controls {
    /// Returns `text` ready for output. Any colour it sets is reset at its end.
    pub fn apply(self, text: &str) -> Cow<'_, str> {
        if self == Controls::Keep || !text.contains(is_steering) {
            return Cow::Borrowed(text);
        }
        let (mut out, mut rest, mut is_colored) = (String::with_capacity(text.len() + 16), text, false);
        while let Some(at) = rest.find(is_steering) {
            out.push_str(&rest[..at]);
            rest = &rest[at..];
            let color = if self == Controls::ShowAllButColors { color_len(rest) } else { None };
            let end_of_line = rest.strip_prefix('\r').is_some_and(|next| next.is_empty() || next.starts_with('\n'));
            let taken = color.unwrap_or_else(|| rest.chars().next().map_or(0, char::len_utf8));
            let (steering, after) = rest.split_at(taken);
            match color.is_some() || end_of_line {
                true => out.push_str(steering),
                false => out.extend(steering.chars().map(shown)),
            }
            is_colored |= color.is_some();
            rest = after;
        }
        out.push_str(rest);
        if is_colored {
            out.push_str("\x1b[0m");
        }
        Cow::Owned(out)
    }
}

fn is_steering(c: char) -> bool {
    c.is_control() && c != '\n' && c != '\t'
}

/// Escapes `c`. JSON output stays valid: characters below 0x20 are already escaped there, and the others use JSON's syntax.
fn shown(c: char) -> String {
    match u32::from(c) {
        code @ ..0x20 => format!("\\x{code:02x}"),
        code => format!("\\u{code:04x}"),
    }
}

/// Length of the colour code at the start of `text`: `ESC [`, numbers, `m`.
fn color_len(text: &str) -> Option<usize> {
    let numbers = text.strip_prefix("\x1b[")?;
    let end = numbers.find(|c: char| !matches!(c, '0'..='9' | ';' | ':'))?;
    numbers[end..].starts_with('m').then_some(end + 3)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[track_caller]
    fn check(text: &str, shown: &str, colored: &str) {
        assert_eq!(Controls::Keep.apply(text), text);
        assert_eq!(Controls::Show.apply(text), shown);
        assert_eq!(Controls::ShowAllButColors.apply(text), colored);
    }

    #[test]
    fn what_steers_a_terminal_is_shown() {
        check("é\tplain\n", "é\tplain\n", "é\tplain\n");
        check("a\x1b]0;title\x07b", r"a\x1b]0;title\x07b", r"a\x1b]0;title\x07b");
        check("\x1b[2J\x7f\u{9b}2J", r"\x1b[2J\u007f\u009b2J", r"\x1b[2J\u007f\u009b2J");
        check("\x1b[1;31mred\x1b[0m", r"\x1b[1;31mred\x1b[0m", "\x1b[1;31mred\x1b[0m\x1b[0m");
        check("\x1b[31", r"\x1b[31", r"\x1b[31");
    }

    #[test]
    fn a_carriage_return_is_only_harmless_at_the_end_of_a_line() {
        check("a\r\nb\r", "a\r\nb\r", "a\r\nb\r");
        check("secret\rother", r"secret\x0dother", r"secret\x0dother");
    }
}
