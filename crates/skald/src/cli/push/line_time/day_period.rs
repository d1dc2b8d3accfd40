//! Words such as `abends` and `凌晨`, which stand in the place of AM and PM.

use super::text::Text;

/// Each with its first and last hour, less than twelve apart. A word comes before those that it begins with.
const PERIODS: [(&[&str], i32, i32); 7] = [
    (&["nachts", "밤", "夜中"], 19, 5),
    (&["凌晨", "새벽"], 0, 6),
    (&["morgens", "vormittags", "清晨", "早上", "아침", "朝"], 1, 11),
    (&["mittags", "中午", "정오", "正午", "昼"], 11, 16),
    (&["nachmittags"], 12, 18),
    (&["abends", "傍晚", "晚上", "저녁", "夕方", "夜"], 16, 23),
    (&["午夜", "자정", "真夜中"], 0, 0),
];

#[derive(Clone, Copy)]
pub(super) struct DayPeriod {
    first: i32,
    last: i32,
}

impl DayPeriod {
    /// The one that `text` begins with, as a whole word.
    pub(super) fn read(text: Text<'_>) -> Option<(Self, Text<'_>)> {
        if !text.0.starts_with(|c: char| c.is_ascii_lowercase() || !c.is_ascii()) {
            return None;
        }
        let found = PERIODS.iter().find_map(|&(words, first, last)| Some((DayPeriod { first, last }, text.skip_any(words)?)));
        found.filter(|(_, rest)| !rest.0.starts_with(char::is_alphabetic))
    }

    /// The hour of the day for one that is `written` with this period. `None` if the two contradict each other.
    pub(super) fn hour(self, written: i32) -> Option<i32> {
        let meant = if written <= 12 { [written % 12, written % 12 + 12] } else { [written; 2] };
        meant.into_iter().find(|hour| (hour - self.first).rem_euclid(24) <= (self.last - self.first).rem_euclid(24))
    }
}
