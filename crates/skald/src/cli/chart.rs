//! Draws series over time as lines of braille dots.

use super::entries::{RESET, SHADES};
use super::time;
use jiff::tz::TimeZone;
use skald_model::Timestamp;
use std::fmt::Write;

/// Maximum number of series drawn: one per colour.
const SERIES_MAX: usize = SHADES.len();
/// Letters that distinguish the series when colour is off.
const LETTERS: [char; SERIES_MAX] = ['a', 'b', 'c', 'd', 'e', 'f', 'g', 'h', 'i', 'j'];
/// Columns between labels on the time axis, and the width of the longest label.
const TIME_DISTANCE: usize = 16;
const TIME_LEN: usize = 12;
/// Bits of the dots of a braille character, by row and column.
const DOTS: [[u8; 2]; 4] = [[0x01, 0x08], [0x02, 0x10], [0x04, 0x20], [0x40, 0x80]];

/// Points of one label set.
pub struct Series {
    /// Its labels.
    pub name: String,
    /// Seconds since 1970 and values, ascending.
    pub points: Vec<(f64, f64)>,
}

/// Size and style of a chart.
pub struct Chart {
    /// Rows of the terminal.
    pub rows: usize,
    /// Columns of the terminal.
    pub columns: usize,
    pub zone: TimeZone,
    /// Whether colours tell series apart.
    pub colored: bool,
}

impl Chart {
    /// Draws the series with the largest values, and names them below.
    pub fn draw(&self, series: Vec<Series>) -> String {
        let mut by_size: Vec<(f64, Series)> = series.into_iter().map(with_largest).collect();
        by_size.sort_by(|(a, _), (b, _)| b.total_cmp(a));
        let left_out = by_size.len().saturating_sub(SERIES_MAX);
        let series: Vec<Series> = by_size.into_iter().take(SERIES_MAX).map(|(_, series)| series).collect();

        let mut out = self.plot(&series);
        for (number, Series { name, .. }) in series.iter().enumerate() {
            let _ = writeln!(out, "{} {name}", self.stroke(number, series.len(), '━'));
        }
        if left_out > 0 {
            let _ = writeln!(out, "and {left_out} with smaller values");
        }
        out
    }

    /// The lines and the axes.
    fn plot(&self, series: &[Series]) -> String {
        let points = || series.iter().flat_map(|series| &series.points);
        let bounds = |all: &mut dyn Iterator<Item = f64>| all.fold((f64::MAX, f64::MIN), |(low, high), one| (low.min(one), high.max(one)));
        let (start, end) = bounds(&mut points().map(|point| point.0));
        if start > end {
            return "no value is a number\n".to_owned();
        }
        let (min, max) = bounds(&mut points().map(|point| point.1));
        let (low, step, steps) = value_axis(min, max);
        let labels: Vec<String> = (0..=steps).map(|mark| short((low + mark as f64) * step)).collect();
        let margin = labels.iter().map(String::len).max().unwrap_or(0);
        let width = self.columns.saturating_sub(margin + 2).max(TIME_LEN);
        let rows_between = (self.rows / 2 / steps).clamp(1, 4);
        let height = rows_between * steps + 1;

        // Dots of each character, and the series that set the last of them.
        let mut cells = vec![(0u8, 0); width * height];
        let place = |&(at, value): &(f64, f64)| {
            let x = (at - start) / (end - start).max(1.0) * (2 * width - 1) as f64;
            // A tick is centred in its row.
            let y = (1.0 - (value / step - low) / steps as f64) * (4 * (height - 1)) as f64 + 1.0;
            ((x.round() as usize).min(2 * width - 1), (y.round() as usize).min(4 * height - 1))
        };
        let pairs = || series.iter().flat_map(|series| series.points.windows(2));
        let least_distance = pairs().map(|pair| pair[1].0 - pair[0].0).fold(f64::MAX, f64::min);
        for (number, Series { points, .. }) in series.iter().enumerate().rev() {
            for (at, point) in points.iter().enumerate() {
                // A line ends where points are missing.
                let next = points.get(at + 1).filter(|next| next.0 - point.0 < 1.5 * least_distance);
                for (x, y) in line(place(point), place(next.unwrap_or(point))) {
                    let cell = &mut cells[y / 4 * width + x / 2];
                    *cell = (cell.0 | DOTS[y % 4][x % 2], number);
                }
            }
        }

        let mut out = String::new();
        for (row, cells) in cells.chunks(width).enumerate() {
            let mark = height - 1 - row;
            let (label, axis) = if mark.is_multiple_of(rows_between) { (labels[mark / rows_between].as_str(), '┤') } else { ("", '│') };
            let character = |&(dots, number): &(u8, usize)| match char::from_u32(0x2800 + u32::from(dots)) {
                Some(shape) if dots != 0 => self.stroke(number, series.len(), shape),
                _ => " ".to_owned(),
            };
            let _ = writeln!(out, "{label:>margin$} {axis}{}", cells.iter().map(character).collect::<String>().trim_end());
        }
        let axis: String = (0..width).map(|column| if column.is_multiple_of(TIME_DISTANCE) { '┬' } else { '─' }).collect();
        let _ = writeln!(out, "{:margin$} └{axis}", "");
        let columns = (0..=width - TIME_LEN).step_by(TIME_DISTANCE);
        let times = columns.map(|column| self.time(start + (end - start) * column as f64 / width as f64, end - start));
        let _ = writeln!(out, "{:margin$}  {}", "", times.map(|time| format!("{time:TIME_DISTANCE$}")).collect::<String>().trim_end());
        out
    }

    fn time(&self, seconds: f64, length: f64) -> String {
        let format = match length {
            ..600.0 => "%H:%M:%S",
            ..86_400.0 => "%H:%M",
            _ => "%b %d %H:%M",
        };
        time::show(Timestamp((seconds * 1e9) as i64), &self.zone, format)
    }

    /// One character of series `number` out of `count`: `shape` in the series' colour, or its letter.
    fn stroke(&self, number: usize, count: usize, shape: char) -> String {
        match (self.colored, count) {
            (true, _) => format!("{}{shape}{RESET}", SHADES[number]),
            (false, 1) => shape.to_string(),
            (false, _) => LETTERS[number].to_string(),
        }
    }
}

/// Drops non-finite points and returns the series with its largest value.
fn with_largest(mut series: Series) -> (f64, Series) {
    series.points.retain(|(_, value)| value.is_finite());
    (series.points.iter().map(|point| point.1).fold(f64::MIN, f64::max), series)
}

/// An axis that covers zero and `min..=max`. Returns the lowest tick (in steps), the step and the number of steps.
fn value_axis(min: f64, max: f64) -> (f64, f64, usize) {
    let (min, max) = (min.min(0.0), max.max(0.0));
    let max = if max > min { max } else { 1.0 };
    let wanted = (max / 4.0 - min / 4.0).max(f64::MIN_POSITIVE);
    let unit = 10f64.powf(wanted.log10().floor());
    let step = [1.0, 2.0, 2.5, 5.0].map(|digit| digit * unit).into_iter().find(|step| *step >= wanted).unwrap_or(10.0 * unit);
    let low = (min / step).floor();
    (low, step, ((max / step).ceil() - low).max(1.0) as usize)
}

/// Formats a value with three significant digits and an SI suffix.
fn short(value: f64) -> String {
    let units = [(1e12, "T"), (1e9, "G"), (1e6, "M"), (1e3, "k")];
    let (size, unit) = units.into_iter().find(|(size, _)| value.abs() >= *size).unwrap_or((1.0, ""));
    let rounded: f64 = format!("{:.2e}", value / size).parse().unwrap_or(value);
    format!("{}{unit}", format!("{rounded:?}").trim_end_matches(".0"))
}

/// The dots on a straight line between two points.
fn line(from: (usize, usize), to: (usize, usize)) -> impl Iterator<Item = (usize, usize)> {
    let steps = from.0.abs_diff(to.0).max(from.1.abs_diff(to.1)).max(1);
    let between = move |a: usize, b: usize, step: usize| (a * (steps - step) + b * step + steps / 2) / steps;
    (0..=steps).map(move |step| (between(from.0, to.0, step), between(from.1, to.1, step)))
}

#[cfg(test)]
mod tests {
    use super::*;

    const CHART: Chart = Chart { rows: 24, columns: 50, zone: TimeZone::UTC, colored: false };

    fn series(name: &str, values: impl IntoIterator<Item = (i32, f64)>) -> Series {
        let points = values.into_iter().map(|(minute, value)| (1_768_816_800.0 + 60.0 * f64::from(minute), value)).collect();
        Series { name: name.to_owned(), points }
    }

    #[test]
    fn a_series_is_a_line_with_values_and_times_beside_it() {
        let drawn = CHART.draw(vec![series("{app=\"a\"}", (0..=60).filter(|i| !(20..30).contains(i)).map(|i| (i, f64::from(i))))]);
        let want = "\
60 ┤                                           ⣀⡠⠔
   │                                       ⢀⣀⠔⠊
   │                                   ⢀⣀⠤⠊⠁
   │                                ⣀⡠⠒⠁
40 ┤                            ⣀⡠⠔⠉
   │                        ⢀⣀⠔⠊
   │                       ⠊⠁
   │
20 ┤             ⣀⡠
   │         ⣀⡠⠔⠉
   │     ⢀⣀⠔⠊
   │ ⢀⣀⠤⠊⠁
 0 ┤⠒⠁
   └┬───────────────┬───────────────┬─────────────
    10:00           10:20           10:41
━ {app=\"a\"}
";
        assert_eq!(drawn, want, "\n{drawn}");
    }

    #[test]
    fn without_colours_letters_tell_series_apart() {
        let drawn = CHART.draw(vec![series("{s=\"low\"}", [(0, 1.0), (1, 1.0)]), series("{s=\"high\"}", [(0, 4.0), (1, 4.0)])]);
        assert!(drawn.contains(&format!("4 ┤{}\n", "a".repeat(47))) && drawn.contains(&format!("1 ┤{}\n", "b".repeat(47))), "\n{drawn}");
        assert!(drawn.ends_with("a {s=\"high\"}\nb {s=\"low\"}\n"), "\n{drawn}");
    }

    #[test]
    fn any_values_fit_any_terminal() {
        let values = [f64::MAX, f64::MIN, f64::MIN_POSITIVE, 0.0, -0.3, 1e-9, 7.0, 1.4e6, f64::NAN, f64::INFINITY];
        for (rows, columns) in [(0, 0), (10, 30), (24, 80), (50, 200)] {
            for (low, high) in values.iter().flat_map(|low| values.iter().map(move |high| (*low, *high))) {
                let all = (0..25).map(|i| series("{}", [(0, low), (i, high)]));
                let drawn = Chart { rows, columns, ..CHART }.draw(all.collect());
                assert!(drawn.lines().all(|line| line.chars().count() <= columns.max(26)), "{low} {high}\n{drawn}");
                assert!(drawn.ends_with("and 15 with smaller values\n"), "\n{drawn}");
            }
        }
    }

    #[test]
    fn values_have_round_marks() {
        let check = |min: f64, max: f64, want: &[&str]| {
            let (low, step, steps) = value_axis(min, max);
            assert_eq!((0..=steps).map(|mark| short((low + mark as f64) * step)).collect::<Vec<_>>(), want);
        };
        check(3.0, 11.0, &["0", "5", "10", "15"]);
        check(0.0, 0.0, &["0", "0.25", "0.5", "0.75", "1"]);
        check(-0.3, 0.4, &["-0.4", "-0.2", "0", "0.2", "0.4"]);
        check(0.0, 1_400_000.0, &["0", "500k", "1M", "1.5M"]);
        check(0.0, 3e-9, &["0", "1e-9", "2e-9", "3e-9"]);
    }
}
