//! Finds the functions that a program has called, in the dynamic loader's log (`LD_DEBUG=bindings`).
//!
//! With lazy binding, the loader binds a function at its first call. Two other bindings must not count as calls. A function
//! whose address is taken is bound before the program starts. A lookup by `dlsym` is logged without the symbol's version.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use quorate_testkit::source_root;

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Function {
    /// The file that defines the function, with symbolic links resolved.
    pub(super) library: PathBuf,
    pub(super) name: String,
    version: Option<String>,
}

/// The functions in `abi/*.map`.
pub(super) fn exported_functions() -> BTreeSet<Function> {
    let mut functions = BTreeSet::new();
    for map in files_in(&source_root().join("abi")) {
        if map.extension() != Some("map".as_ref()) {
            continue;
        }
        let link = map.with_extension("so");
        let link = crate::exported()
            .join("lib")
            .join(link.file_name().expect("a file has a name"));
        let library = link.canonicalize().expect("each map has a library");
        let text = fs::read_to_string(&map).expect("a map is text");
        let lines = text.lines().filter_map(|line| line.split('#').next());
        let text = Vec::from_iter(lines).join(" ");
        let before = functions.len();
        for (head, body) in text.split('}').filter_map(|block| block.split_once('{')) {
            let global = body.split("local:").next().unwrap_or_default();
            for name in global
                .replace("global:", "")
                .replace(';', " ")
                .split_whitespace()
            {
                functions.insert(Function {
                    library: library.clone(),
                    name: name.into(),
                    version: head.split_whitespace().last().map(str::to_owned),
                });
            }
        }
        assert!(
            functions.len() > before,
            "{} lists no function",
            map.display()
        );
    }
    functions
}

/// The functions that the program itself has called. The directory contains a log for each process.
pub(super) fn called_by(program: &Path, logs: &Path) -> BTreeSet<Function> {
    let start = format!("transferring control: {}", program.display());
    let binding = format!("binding file {} [0] to ", program.display());
    let mut functions = BTreeSet::new();
    for log in files_in(logs) {
        let text = fs::read_to_string(log).expect("the loader writes text");
        let lines = text.lines().skip_while(|line| !line.ends_with(&start));
        functions.extend(lines.filter_map(|line| parse(line.split_once(&binding)?.1)));
    }
    functions
}

fn parse(binding: &str) -> Option<Function> {
    let (library, symbol) = binding.split_once(" [0]: normal symbol `")?;
    let (name, rest) = symbol.split_once('\'')?;
    let version = rest.strip_circumfix(" [", ']');
    Some(Function {
        library: fs::canonicalize(library).ok()?,
        name: name.into(),
        version: version.map(str::to_owned),
    })
}

fn files_in(directory: &Path) -> impl Iterator<Item = PathBuf> + use<> {
    let entries = fs::read_dir(directory).expect("the directory exists");
    entries.map(|entry| entry.expect("the directory is readable").path())
}
