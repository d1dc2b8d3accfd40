//! Fast paths for the short, unsigned numbers that most log fields hold. `None` leaves a text to the general parser.

/// Numbers of up to this many digits are exact as floats.
const LEN_MAX: usize = 15;
const POWERS_OF_TEN: [f64; LEN_MAX] = [1e0, 1e1, 1e2, 1e3, 1e4, 1e5, 1e6, 1e7, 1e8, 1e9, 1e10, 1e11, 1e12, 1e13, 1e14];

/// Digits and power of ten are both exact, so their quotient is rounded correctly.
#[inline]
pub(crate) fn short_float(text: &[u8]) -> Option<f64> {
    let (whole, fraction, scale) = decimal(text)?;
    Some((whole as f64 * scale + fraction as f64) / scale)
}

/// Nanoseconds of a number with one unit, rounded as Go does.
#[inline]
pub(crate) fn short_duration(text: &[u8]) -> Option<i64> {
    let (number, unit) = match text {
        [number @ .., b'm', b's'] => (number, 1_000_000),
        [number @ .., b'u', b's'] => (number, 1000),
        [number @ .., b's'] => (number, 1_000_000_000),
        _ => return None,
    };
    let (whole, fraction, scale) = decimal(number)?;
    whole.checked_mul(unit)?.checked_add((fraction as f64 * (unit as f64 / scale)) as i64)
}

/// The digits before the point, those after it, and the divisor of the latter.
#[inline]
fn decimal(text: &[u8]) -> Option<(i64, i64, f64)> {
    if text.len() > LEN_MAX || !text.first()?.is_ascii_digit() {
        return None;
    }
    let digits = |text: &[u8]| {
        let digits = text.iter().take_while(|byte| byte.is_ascii_digit());
        digits.fold((0, 0), |(sum, len), byte| (sum * 10 + i64::from(byte - b'0'), len + 1))
    };
    let (whole, len) = digits(text);
    let rest = if len == text.len() { &[] } else { text[len..].strip_prefix(b".")? };
    let (fraction, len) = digits(rest);
    (len == rest.len()).then(|| (whole, fraction, POWERS_OF_TEN[len]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #![proptest_config(skald_testkit::property(2000))]

        #[test]
        fn fast_paths_agree_with_the_general_parsers(number in "[0-9]{1,12}(\\.[0-9]{0,9})?", unit in "[mu]?s", odd in "[0-9.ems-]{0,5}") {
            let (is_short, duration) = (number.len() <= LEN_MAX, format!("{number}{unit}"));
            prop_assert_eq!(short_float(number.as_bytes()), number.parse().ok().filter(|_| is_short));
            prop_assert_eq!(short_duration(duration.as_bytes()), crate::units::parse_go_duration(&duration).ok().filter(|_| is_short));
            prop_assert!(short_float(odd.as_bytes()).is_none_or(|value| odd.parse() == Ok(value)));
            prop_assert!(short_duration(odd.as_bytes()).is_none_or(|nanos| crate::units::parse_go_duration(&odd) == Ok(nanos)));
        }
    }
}
