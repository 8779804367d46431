//! Tables of comparisons with the originals.

use std::fmt::Write as _;

use super::figures::{Ratio, digits};

/// The largest difference that noise can excuse. The original may differ from itself by a factor of two from round to round,
/// and still be faster than ours in most rounds.
const MAX_TOLERANCE: f64 = 0.1;

/// Units, as the driver measures them.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Unit {
    /// Measured in nanoseconds.
    Microseconds,
    /// Measured in nanoseconds, shown as a rate.
    PerSecond,
    Kibibytes,
    Bytes,
    Number,
    Percent,
}

impl Unit {
    fn show(self, number: f64) -> String {
        match self {
            Self::Microseconds => format!("{} µs", digits(number / 1e3)),
            Self::PerSecond => format!("{}/s", digits(1e9 / number)),
            Self::Kibibytes => format!("{} KiB", digits(number)),
            Self::Bytes => format!("{number:.0} B"),
            Self::Number => digits(number),
            Self::Percent => format!("{number:.0} %"),
        }
    }

    /// Shows long times in a larger unit.
    fn show_scaled(self, number: f64) -> String {
        match self {
            Self::Microseconds if number >= 1e9 => format!("{} s", digits(number / 1e9)),
            Self::Microseconds if number >= 1e6 => format!("{} ms", digits(number / 1e6)),
            _ => self.show(number),
        }
    }
}

/// Target of a ratio of ours to the original.
#[derive(Clone, Copy)]
pub enum Bound {
    AtMost(f64),
    AtLeast(f64),
    /// Target of our number instead of the ratio.
    OursAtMost(f64),
}

/// One line of the table.
pub struct Row {
    pub what: String,
    unit: Unit,
    theirs: f64,
    ours: f64,
    pub ratio: Ratio,
    pub target: Option<Bound>,
    /// How far the original differs from itself, as a share.
    pub noise: Option<f64>,
    /// The ratio without the system calls of the libraries' guard.
    unguarded: Option<Ratio>,
}

impl Row {
    pub fn new(what: &str, unit: Unit, theirs: f64, ours: f64, ratio: Ratio) -> Self {
        let ratio = if unit == Unit::PerSecond {
            ratio.inverse()
        } else {
            ratio
        };
        Self {
            what: what.into(),
            unit,
            theirs,
            ours,
            ratio,
            target: None,
            noise: None,
            unguarded: None,
        }
    }

    pub fn set_unguarded(&mut self, ratio: Ratio) {
        let is_rate = self.unit == Unit::PerSecond;
        self.unguarded = Some(if is_rate { ratio.inverse() } else { ratio });
    }

    pub fn target(mut self, bound: Bound) -> Self {
        self.target = Some(bound);
        self
    }

    /// Whether less is better.
    pub fn less_is_better(&self) -> bool {
        self.unit != Unit::PerSecond
    }

    /// The share by which the ratio may be off because of noise.
    fn tolerance(&self) -> f64 {
        self.noise.unwrap_or(0.0).min(MAX_TOLERANCE)
    }

    /// The ratio of a time, rate or size in words; bold if ours is worse.
    fn speed_text(&self) -> String {
        let speed = if self.less_is_better() {
            1.0 / self.ratio.middle
        } else {
            self.ratio.middle
        };
        let factor = speed.max(1.0 / speed);
        let places = usize::from(factor < 10.0);
        let [same, better, worse] = match self.unit {
            Unit::Kibibytes | Unit::Bytes => ["as large", "as small", "as large"],
            _ => ["as fast", "as fast", "as slow"],
        };
        if factor < 1.0 + self.tolerance().max(0.05) {
            same.to_owned()
        } else if speed > 1.0 {
            format!("{factor:.places$} times {better}")
        } else {
            format!("**{factor:.places$} times {worse}**")
        }
    }

    fn noise_text(&self) -> String {
        let percent = |noise: f64| format!("{:.0} %", 100.0 * noise);
        self.noise.map_or_default(percent)
    }

    fn unguarded_text(&self) -> String {
        let middle = self.unguarded.as_ref().map(|ratio| digits(ratio.middle));
        middle.unwrap_or_default()
    }

    /// The target and whether this ratio meets it.
    fn verdict(&self, ratio: &Ratio) -> Option<(String, bool)> {
        let margin = 1.0 + self.tolerance();
        Some(match self.target? {
            Bound::AtMost(bound) => (
                format!("≤ {}", digits(bound)),
                ratio.middle <= bound * margin,
            ),
            Bound::AtLeast(bound) => (
                format!("≥ {}", digits(bound)),
                ratio.middle >= bound / margin,
            ),
            Bound::OursAtMost(bound) => (
                format!("ours ≤ {}", self.unit.show(bound)),
                self.ours <= bound,
            ),
        })
    }
}

/// A Markdown table, with columns for the noise and the guard if they were measured.
pub fn table(rows: &[Row]) -> String {
    let has_noise = rows.iter().any(|row| row.noise.is_some());
    let (head, rule) = if has_noise {
        (" noise | with `QUORATE_BLOCK_SIGNALS=0` |", "---|---|")
    } else {
        ("", "")
    };
    let mut text =
        format!("| | original | ours | ours / original |{head}\n|---|---|---|---|{rule}\n");
    for row in rows {
        let [theirs, ours] = [row.theirs, row.ours].map(|number| row.unit.show(number));
        let _ = write!(text, "| {} | {theirs} | {ours} | {} |", row.what, row.ratio);
        if has_noise {
            let _ = write!(text, " {} | {} |", row.noise_text(), row.unguarded_text());
        }
        text.push('\n');
    }
    text
}

/// A Markdown table for users.
pub fn summary(rows: &[Row]) -> String {
    let mut text = String::from("| | original | Quorate | Quorate is |\n|---|---|---|---|\n");
    for row in rows {
        let label = &row.what;
        let [theirs, ours] = [row.theirs, row.ours].map(|number| row.unit.show_scaled(number));
        let _ = writeln!(
            text,
            "| {label} | {theirs} | {ours} | {} |",
            row.speed_text()
        );
    }
    text
}

/// A Markdown table of the rows that have a target, and whether they meet it within their tolerance.
pub fn targets(rows: &[Row]) -> String {
    let mut text =
        String::from("| | ours / original | noise | target | met |\n|---|---|---|---|---|\n");
    for row in rows {
        if let Some((target, is_met)) = row.verdict(&row.ratio) {
            let unguarded = row.unguarded.as_ref().and_then(|ratio| row.verdict(ratio));
            let met = match (is_met, unguarded) {
                (true, _) => "yes",
                (false, Some((_, true))) => "only without the guard",
                (false, _) => "**no**",
            };
            let noise = row.noise_text();
            let _ = writeln!(
                text,
                "| {} | {} | {noise} | {target} | {met} |",
                row.what, row.ratio
            );
        }
    }
    text
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The summary and the table of targets for a noisy rate, at which ours needs `slowdown` times as long.
    fn noisy_tables(slowdown: f64) -> (String, String) {
        let ratio = Ratio::of(&[slowdown], &[1.0]);
        let mut row = Row::new("sending", Unit::PerSecond, 1.0, slowdown, ratio);
        row.noise = Some(1.18);
        let rows = [row.target(Bound::AtLeast(1.0))];
        (summary(&rows), targets(&rows))
    }

    #[test]
    fn noise_excuses_only_small_differences() {
        let (summary, targets) = noisy_tables(1.7);
        assert!(summary.contains("| **1.7 times as slow** |"), "{summary}");
        assert!(targets.contains("| **no** |"), "{targets}");

        let (summary, targets) = noisy_tables(1.08);
        assert!(summary.contains("| as fast |"), "{summary}");
        assert!(targets.contains("| yes |"), "{targets}");
    }
}
