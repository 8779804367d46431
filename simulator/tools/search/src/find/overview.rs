//! Maintains the directory `.report` in `--finds`: the HTML overview, and the record of how often
//! each find has passed.
//!
//! The directory is hidden, because scripts take each entry of `finds/*` for a find. It can be
//! deleted at any time, and the next search then examines each fix thoroughly again.

use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::Context as _;

use super::directory::{self, replace_file};
use super::{Find, FindStatus};
use crate::histories::History;
use crate::identity::hash;

const REPORT: &str = ".report";
const OVERVIEW: &str = "index.html";
const PASS_RECORDS: &str = "passed.json";

/// The relative link from a find's timeline to the overview.
pub(crate) const OVERVIEW_LINK: &str = "../.report/index.html";

/// Writes the HTML page that lists all finds in `campaign`, the directory of `--finds`, and returns
/// its path. `draw` makes the HTML from the finds that `campaign` has now: this search's `own`, and
/// those that other searches have stored meanwhile.
pub fn write_overview(
    campaign: &Path,
    own: &[Find],
    draw: impl FnOnce(Vec<&Find>) -> String,
) -> anyhow::Result<PathBuf> {
    let file = campaign.join(REPORT).join(OVERVIEW);
    let name = || file.display().to_string();
    fs::create_dir_all(campaign.join(REPORT)).with_context(name)?;
    let _lock = directory::lock(campaign);
    let paths = directory::list(campaign).with_context(name)?;
    let new = paths
        .iter()
        .filter(|path| own.iter().all(|find| find.directory != **path));
    // The next search reports a find that is damaged.
    let new = new.filter_map(|path| Find::open(path).ok());
    let new = Vec::from_iter(new.map(|find| Find {
        status: FindStatus::OfOtherSearch,
        ..find
    }));
    let own = own.iter().filter(|find| paths.contains(&find.directory));
    replace_file(&file, draw(own.chain(&new).collect())).with_context(name)?;
    Ok(file)
}

/// The content of `passed.json`: how many variants have passed since a find last failed, by the
/// find's name and then by the hash of the scenario that has run.
type Counts = BTreeMap<String, BTreeMap<String, usize>>;

/// Remembers across searches how many variants of one find have passed, so that the next search
/// need not repeat them. An error in reading or writing the file only costs further runs.
pub(crate) struct PassRecord {
    campaign: PathBuf,
    find: String,
    /// The hash of the scenario as it runs now. After a change of a command, property or
    /// configuration, the count therefore starts anew.
    scenario: String,
}

impl PassRecord {
    pub(crate) fn of(find: &Path, history: &History, is_real: bool) -> Self {
        // Another release makes other runs of the same seeds.
        let text = history.to_toml() + crate::find_text::RELEASE;
        let hash = hash(text.bytes().chain([is_real.into()]));
        Self {
            campaign: find.parent().unwrap_or(find).to_owned(),
            find: directory::name_of(find).to_string_lossy().into_owned(),
            scenario: format!("{hash:08x}"),
        }
    }

    /// Returns how many variants have passed in earlier searches since the find last failed.
    pub(crate) fn passed(&self) -> usize {
        let counts = self.read().remove(&self.find).unwrap_or_default();
        counts.get(&self.scenario).copied().unwrap_or(0)
    }

    /// Records that a total of `passed` variants have passed, including those of earlier searches.
    pub(crate) fn remember(&self, passed: usize) {
        self.change(|counts| {
            let own = counts.entry(self.find.clone()).or_default();
            own.insert(self.scenario.clone(), passed);
        });
    }

    /// Discards all recorded passes of the find, because the find has failed again.
    pub(crate) fn forget(&self) {
        self.change(|counts| _ = counts.remove(&self.find));
    }

    fn file(&self) -> PathBuf {
        self.campaign.join(REPORT).join(PASS_RECORDS)
    }

    fn read(&self) -> Counts {
        serde_json::from_slice(&fs::read(self.file()).unwrap_or_default()).unwrap_or_default()
    }

    /// Applies a change to the counts of all finds, and drops those of finds that no longer exist.
    fn change(&self, change: impl FnOnce(&mut Counts)) {
        let _lock = directory::lock(&self.campaign);
        let before = self.read();
        let mut counts = before.clone();
        change(&mut counts);
        counts.retain(|find, _| self.campaign.join(find).exists());
        if counts != before {
            let text = serde_json::to_string_pretty(&counts).unwrap_or_default();
            let _ = fs::create_dir_all(self.campaign.join(REPORT))
                .and_then(|()| replace_file(&self.file(), text + "\n"));
        }
    }
}
