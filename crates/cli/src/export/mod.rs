//! `quorate export`: writes the libraries that are embedded in the command into a directory,
//! together with everything else that a C program needs.
//!
//! The directory gets the layout of an installation prefix: `bin`, `include`, `lib` and
//! `share/man`. This file lists what belongs there, and `directory` writes it without harming the
//! user's files. `manifest` records which files an export has written, and `prefix` checks that the
//! build tools can use the directory's path.

mod directory;
mod manifest;
mod prefix;

use std::io::IsTerminal as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, anyhow};
use quorate_spawn::embedded;

use crate::exit::{CommandError, Exit};
use crate::output;
use directory::{Content, Entry};
use prefix::Prefix;

/// The newest corosync release whose API the libraries provide. The Makefile has the same number.
const COROSYNC_VERSION: &str = "3.2.0";

/// Write Quorate's C libraries, headers and pkg-config files into a directory.
///
/// The directory gets the replacements for corosync's client libraries, libncssdk and the manual pages. For tests in C it also gets libquorate, the
/// preload library and a copy of this command. Programs that you compile with PKG_CONFIG_PATH=DIRECTORY/lib/pkgconfig find the
/// libraries by themselves. Only the unchanged files of an earlier export are overwritten.
#[derive(Debug, clap::Args)]
pub(crate) struct Arguments {
    /// The directory, which is created if necessary
    #[arg(value_hint = clap::ValueHint::DirPath)]
    directory: PathBuf,
}

pub(crate) fn run(arguments: &Arguments) -> Result<Exit, CommandError> {
    let prefix = Prefix::new(&arguments.directory).map_err(CommandError::usage)?;
    let mut entries = libraries()?;
    for (name, text) in embedded::HEADERS {
        entries.push(Entry::text("include", name, text));
    }
    for (name, template) in embedded::PKGCONFIG {
        let text = fill_in(template, &prefix.for_pkgconfig());
        entries.push(Entry::text("lib/pkgconfig", name, &text));
    }
    let command = std::fs::read("/proc/self/exe").context("this command cannot be copied")?;
    entries.push(Entry::new("bin", "quorate", Content::Executable(command)));
    entries.extend(manual());
    directory::update(prefix.path(), &entries)?;
    if let Some(warning) = prefix.warning() {
        output::warn(warning);
    }
    if let Some(warning) = embedded::optimization_warning() {
        output::warn(warning);
    }
    if std::io::stdout().is_terminal() {
        output::print(format_args!(
            "To compile with these libraries and read their manual pages, type:\n\n    {}",
            prefix.shell_line()
        ))?;
    }
    Ok(Exit::Success)
}

/// Returns the embedded libraries and their symbolic links. For example, `libNAME.so.8.1.0` gets
/// the links `libNAME.so.8` and `libNAME.so`.
fn libraries() -> Result<Vec<Entry>, CommandError> {
    let mut entries = Vec::new();
    for (file, bytes) in embedded::libraries() {
        entries.push(Entry::new("lib", file, Content::Executable(bytes.to_vec())));
        // Only a library with a full version in its name gets links.
        if let [name, "so", major, _, _] = Vec::from_iter(file.split('.'))[..] {
            for link in [format!("{name}.so.{major}"), format!("{name}.so")] {
                entries.push(Entry::new("lib", &link, Content::Link(file)));
            }
        }
    }
    if entries.is_empty() {
        return Err(CommandError::internal(anyhow!(
            "this build contains no libraries; build the command with cargo"
        )));
    }
    Ok(entries)
}

/// Returns the manual pages. If a page describes several functions, each further function gets a
/// small page that includes the real one.
fn manual() -> Vec<Entry> {
    let mut entries = Vec::new();
    for (file, text) in embedded::MANUAL {
        let (own_name, section) = file.rsplit_once('.').expect("a page has a section");
        let directory = format!("share/man/man{section}");
        entries.push(Entry::text(&directory, file, text));
        // The line after `.SH NAME` has the form `first, second \- description`.
        let summary = text.lines().skip_while(|line| *line != ".SH NAME").nth(1);
        let (names, _) = summary
            .and_then(|line| line.split_once(" \\-"))
            .expect("a page has a name");
        for name in names.split(", ").filter(|name| *name != own_name) {
            let inclusion = format!(".so man{section}/{file}\n");
            let alias = format!("{name}.{section}");
            entries.push(Entry::text(&directory, &alias, &inclusion));
        }
    }
    entries
}

/// Replaces the `@NAME@` placeholders in the template of a pkg-config file, for an export into the
/// directory `prefix`.
fn fill_in(template: &str, prefix: &str) -> String {
    let log_directory = if Path::new("/etc/debian_version").exists() {
        "/var/log/corosync"
    } else {
        "/var/log/cluster"
    };
    let values = [
        ("@LIBDIR@", "${prefix}/lib"),
        ("@PRIVATELIBDIR@", "${prefix}/lib"),
        ("@INCLUDEDIR@", "${prefix}/include"),
        ("@RUN_PATH@", " -Wl,--enable-new-dtags,-rpath,${libdir}"),
        ("@QUORATE_VERSION@", env!("CARGO_PKG_VERSION")),
        ("@COROSYNC_VERSION@", COROSYNC_VERSION),
        ("@COROSYNC_CONFDIR@", "/etc/corosync"),
        ("@COROSYNC_LOGDIR@", log_directory),
        ("@PREFIX@", prefix),
    ];
    values
        .iter()
        .fold(template.to_owned(), |text, (key, value)| {
            text.replace(key, value)
        })
}
