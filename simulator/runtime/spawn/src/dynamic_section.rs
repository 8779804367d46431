//! Reads from a program's ELF file which libraries it requires, and where it looks for them.

use std::fs::File;
use std::path::{Path, PathBuf};

use elf::ElfStream;
use elf::abi::{DT_NEEDED, DT_RUNPATH};
use elf::endian::NativeEndian;

/// The entries of the ELF dynamic section that decide which libraries are loaded.
#[derive(Default)]
pub(crate) struct DynamicSection {
    /// The SONAMEs of the libraries that the program itself is linked with.
    pub(crate) needed: Vec<String>,
    /// The directories of the program's `DT_RUNPATH`, with `$ORIGIN` expanded.
    run_path: Vec<PathBuf>,
}

impl DynamicSection {
    /// Reads the dynamic section of a program. Returns `None` for a script, a static program, or a
    /// file that cannot be read.
    pub(crate) fn of(program: &Path) -> Option<Self> {
        let mut elf = ElfStream::<NativeEndian, _>::open_stream(File::open(program).ok()?).ok()?;
        let entries = Vec::from_iter(elf.dynamic().ok()??);
        let (_, strings) = elf.dynamic_symbol_table().ok()??;
        let mut section = Self::default();
        for entry in entries {
            let tag = entry.d_tag;
            let text = || strings.get(entry.d_val() as usize).ok();
            if tag == DT_NEEDED {
                section.needed.push(text()?.to_owned());
            } else if tag == DT_RUNPATH {
                let file = program.canonicalize().ok()?;
                let run_path = text()?.replace("${ORIGIN}", "$ORIGIN");
                let run_path = run_path.replace("$ORIGIN", file.parent()?.to_str()?);
                section.run_path.extend(std::env::split_paths(&run_path));
            }
        }
        Some(section)
    }

    /// Returns whether a directory of the run path contains the library with this SONAME.
    pub(crate) fn finds(&self, soname: &str) -> bool {
        self.run_path
            .iter()
            .any(|directory| directory.join(soname).exists())
    }
}
