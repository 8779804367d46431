//! Medians, percentiles, ratios and their spread.

use std::fmt;

/// A quantile.
pub fn percentile(numbers: &[f64], share: f64) -> f64 {
    assert!(!numbers.is_empty(), "nothing was measured");
    let mut sorted = numbers.to_vec();
    sorted.sort_by(f64::total_cmp);
    sorted[((sorted.len() - 1) as f64 * share).round() as usize]
}

/// The median.
pub fn median(numbers: &[f64]) -> f64 {
    percentile(numbers, 0.5)
}

/// Ratio of ours to the original: median and interquartile range of the rounds.
#[derive(Clone, Copy)]
pub struct Ratio {
    pub middle: f64,
    pub low: f64,
    pub high: f64,
}

impl Ratio {
    /// Ratio of measurements of the same rounds.
    pub fn of(ours: &[f64], theirs: &[f64]) -> Self {
        assert_eq!(ours.len(), theirs.len(), "as many rounds of each");
        let all: Vec<f64> = ours.iter().zip(theirs).map(|(a, b)| a / b).collect();
        Self {
            middle: median(&all),
            low: percentile(&all, 0.25),
            high: percentile(&all, 0.75),
        }
    }

    /// Ratio of rates instead of times.
    pub fn inverse(self) -> Self {
        Self {
            middle: 1.0 / self.middle,
            low: 1.0 / self.high,
            high: 1.0 / self.low,
        }
    }
}

/// Formats a number with three significant digits.
pub fn digits(number: f64) -> String {
    let places = match number.abs() {
        n if n >= 100.0 => 0,
        n if n >= 10.0 => 1,
        n if n >= 1.0 => 2,
        _ => 3,
    };
    format!("{number:.places$}")
}

impl fmt::Display for Ratio {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&digits(self.middle))?;
        if self.low < self.high {
            write!(f, " ({} to {})", digits(self.low), digits(self.high))?;
        }
        Ok(())
    }
}
