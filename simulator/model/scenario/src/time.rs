//! Parses and formats the durations in scenarios, such as `1.5s`.
//!
//! The module also serves as `#[serde(with = "time")]` for a field of type `Duration`.

use std::time::Duration;

use serde::Deserialize as _;
use serde::de::Error as _;

use crate::error::ScenarioErrorKind;
use crate::toml_values::Word;

/// Parses a duration such as `1.5s`, `1m30s` or `2min`, and rounds it down to a microsecond.
/// Returns `None` if the text is invalid.
#[must_use]
pub fn parse(text: &str) -> Option<Duration> {
    // The unit "M" is refused, because humantime reads "5M" as five months and people mean minutes.
    let mut units = text.split(|c: char| !c.is_alphabetic());
    if units.any(|unit| unit == "M") {
        return None;
    }
    parse_decimal(text).or_else(|| {
        let micros = humantime::parse_duration(text).ok()?.as_micros();
        micros.try_into().ok().map(Duration::from_micros)
    })
}

/// Formats a duration as a whole number, in the largest of the units `s`, `ms` and `us` that loses
/// no microsecond.
pub(crate) fn text(time: Duration) -> String {
    let micros = time.as_micros();
    match (micros % 1_000_000, micros % 1000) {
        (0, _) => format!("{}s", micros / 1_000_000),
        (_, 0) => format!("{}ms", micros / 1000),
        _ => format!("{micros}us"),
    }
}

pub(crate) fn serialize<S: serde::Serializer>(time: &Duration, to: S) -> Result<S::Ok, S::Error> {
    to.serialize_str(&text(*time))
}

pub(crate) fn deserialize<'de, D: serde::Deserializer<'de>>(from: D) -> Result<Duration, D::Error> {
    parse(&Word::deserialize(from)?).ok_or_else(|| D::Error::custom(ScenarioErrorKind::Time))
}

/// Parses a decimal number followed by one of `us`, `ms`, `s`, `m` and `h`. This is not left to
/// humantime, because that crate refuses some fractions, such as `0.0001h`.
fn parse_decimal(text: &str) -> Option<Duration> {
    let digits = text.find(|c: char| !c.is_ascii_digit() && c != '.')?;
    let (number, unit) = text.split_at(digits);
    let micros: u64 = match unit.trim() {
        "us" => 1,
        "ms" => 1000,
        "s" => 1_000_000,
        "m" => 60_000_000,
        "h" => 3_600_000_000,
        _ => return None,
    };
    let (whole, fraction) = number.split_once('.').unwrap_or((number, "0"));
    if fraction.is_empty() || fraction.len() > 6 {
        return None;
    }
    // Integer arithmetic keeps the result exact: the ".25" of "1.25s" is 25 * 1,000,000 / 100
    // microseconds.
    let scale = 10u64.pow(u32::try_from(fraction.len()).ok()?);
    let part = fraction.parse::<u64>().ok()?.checked_mul(micros)? / scale;
    let total = whole.parse::<u64>().ok()?.checked_mul(micros)?;
    total.checked_add(part).map(Duration::from_micros)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parse_accepts_only_number_and_unit() {
        assert_eq!(parse("500ms"), Some(Duration::from_millis(500)));
        assert_eq!(parse("1.5s"), Some(Duration::from_millis(1500)));
        assert_eq!(parse("2 m"), Some(Duration::from_secs(120)));
        assert_eq!(parse("0.000001s"), Some(Duration::from_micros(1)));
        assert_eq!(parse("0.001h"), Some(Duration::from_millis(3600)));
        assert_eq!(parse("1m30s"), Some(Duration::from_secs(90)));
        assert_eq!(parse("2min"), Some(Duration::from_secs(120)));
        for wrong in [
            "",
            "5",
            "s",
            "1.s",
            "-1s",
            "1 fortnight",
            "5M",
            "1h 5M30s",
            "1.2.3s",
            "99999999999999999h",
        ] {
            assert_eq!(parse(wrong), None, "{wrong}");
        }
    }
}
