/// The unparsed rest of a line. Each method returns the value it parsed and the new rest.
#[derive(Debug, Clone, Copy)]
pub(super) struct Text<'a>(pub(super) &'a str);

impl<'a> Text<'a> {
    pub(super) fn digits_len(self) -> usize {
        self.0.bytes().take_while(u8::is_ascii_digit).count()
    }

    /// A whole number of `min` to `max` digits, at most 9.
    #[inline]
    pub(super) fn number(self, min: usize, max: usize) -> Option<(i32, Self)> {
        let digits = self.0.bytes().take(max + 1).take_while(u8::is_ascii_digit);
        let (len, value) = digits.fold((0, 0), |(len, value), digit| (len + 1, value * 10 + i64::from(digit - b'0')));
        (min..=max).contains(&len).then(|| (value as i32, Text(&self.0[len..])))
    }

    /// A number of up to `max` digits, and one of `units` right behind it.
    pub(super) fn number_of(self, max: usize, units: &[&str]) -> Option<(i32, Self)> {
        let (value, rest) = self.number(1, max)?;
        Some((value, rest.skip_any(units)?))
    }

    #[inline]
    pub(super) fn skip(self, start: &str) -> Option<Self> {
        // For a byte or two, this is faster than the call of `memcmp` that `strip_prefix` makes.
        let is_there = self.0.len() >= start.len() && self.0.bytes().zip(start.bytes()).all(|(own, wanted)| own == wanted);
        is_there.then(|| Text(&self.0[start.len()..]))
    }

    /// Skips the first of `starts` that is there.
    #[inline]
    pub(super) fn skip_any(self, starts: &[&str]) -> Option<Self> {
        starts.iter().find_map(|start| self.skip(start))
    }

    /// Skips `start` in either case.
    #[inline]
    pub(super) fn skip_caseless(self, start: &str) -> Option<Self> {
        self.0.split_at_checked(start.len()).filter(|(head, _)| head.eq_ignore_ascii_case(start)).map(|(_, rest)| Text(rest))
    }

    /// Skips any spaces, also the unbreakable ones that locales put before `PM`.
    pub(super) fn after_spaces(self) -> Self {
        Text(self.0.trim_start_matches([' ', '\u{a0}', '\u{202f}']))
    }

    /// Skips what may stand between a time of day and its half-day or zone.
    pub(super) fn after_gap(self) -> Self {
        self.skip_any(&[",", "\t", "_"]).unwrap_or(self).after_spaces()
    }

    /// The characters at the start for which `is_part` holds.
    pub(super) fn run(self, is_part: impl Fn(char) -> bool) -> (&'a str, Self) {
        let (run, rest) = self.0.split_at(self.0.find(|c| !is_part(c)).unwrap_or(self.0.len()));
        (run, Text(rest))
    }

    /// The text before the first byte for which `is_end` holds. It must hold for all bytes beyond ASCII, or for none.
    pub(super) fn until(self, is_end: impl Fn(u8) -> bool) -> (&'a str, Self) {
        let (run, rest) = self.0.split_at(self.0.bytes().position(is_end).unwrap_or(self.0.len()));
        (run, Text(rest))
    }

    /// One of `names`, or three or more of its first letters, and its place from 1.
    pub(super) fn name(self, names: &[&str]) -> Option<(i32, Self)> {
        let (word, rest) = Some(self.until(|byte| !byte.is_ascii_alphabetic())).filter(|(word, _)| word.len() >= 3)?;
        let at = names.iter().position(|name| Text(name).skip_caseless(word).is_some())?;
        Some((at as i32 + 1, rest))
    }

    /// A fraction of a second after `.` or `,`, in nanoseconds, or 0 if there is none. Extra digits are dropped.
    pub(super) fn fraction(self) -> (i32, Self) {
        let Some(digits) = self.skip_any(&[".", ","]).filter(|digits| digits.digits_len() > 0) else { return (0, self) };
        let (len, bytes) = (digits.digits_len(), digits.0.as_bytes());
        let nanos = (0..9).fold(0, |value, i| value * 10 + if i < len { i32::from(bytes[i] - b'0') } else { 0 });
        (nanos, Text(&digits.0[len..]))
    }

    /// Whether no letter or digit follows.
    pub(super) fn is_end(self) -> bool {
        !self.0.starts_with(|c: char| c.is_ascii_alphanumeric())
    }

    /// Whether a word ends here, and is not the start of a name such as `pm-server`, `am.example` or `utc=1`.
    pub(super) fn is_word_end(self) -> bool {
        !self.0.starts_with(['=', '_']) && self.skip_any(&["-", ".", "/"]).unwrap_or(self).is_end()
    }
}

/// The first bytes of some words, in either case. Most text is told from all of the words by one look at it.
pub(super) struct Initials([bool; 256]);

impl Initials {
    pub(super) const fn of(mut lists: &[&[&str]]) -> Self {
        let mut initials = [false; 256];
        while let [list, other_lists @ ..] = lists {
            let mut words = *list;
            while let [word, other_words @ ..] = words {
                initials[word.as_bytes()[0].to_ascii_lowercase() as usize] = true;
                initials[word.as_bytes()[0].to_ascii_uppercase() as usize] = true;
                words = other_words;
            }
            lists = other_lists;
        }
        Initials(initials)
    }

    pub(super) fn may_begin(&self, text: &str) -> bool {
        text.bytes().next().is_some_and(|first| self.0[usize::from(first)])
    }
}
