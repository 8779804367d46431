//! `quorate export`: writes the libraries that the command carries into a directory, with all that a C program needs.

mod directory;

use std::path::{Path, PathBuf};

use quorate_spawn::carried;

use crate::exit::{CommandError, Exit};
use crate::output;
use directory::{Content, Entry};

/// The newest corosync release whose API the libraries provide, as in the Makefile.
const COROSYNC_VERSION: &str = "3.1.10";

/// pkg-config, the compiler or the dynamic linker would misread a path that contains one of these characters.
const SPECIAL_CHARACTERS: &str = ":;,$#\"'\\";

/// Write Quorate's C libraries, headers and pkg-config files into a directory.
///
/// The directory gets the replacements for corosync's client libraries and libncssdk. For tests in C it also gets libquorate, the
/// preload library and a copy of this command. Programs that you compile with PKG_CONFIG_PATH=DIRECTORY/lib/pkgconfig find the
/// libraries by themselves. Only the unchanged files of an earlier export are overwritten.
#[derive(Debug, clap::Args)]
pub(crate) struct Arguments {
    /// The directory, which is created if necessary
    #[arg(value_hint = clap::ValueHint::DirPath)]
    directory: PathBuf,
}

pub(crate) fn run(arguments: &Arguments) -> Result<Exit, CommandError> {
    let root = std::path::absolute(&arguments.directory).map_err(|error| {
        CommandError::usage(format_args!("{}: {error}", arguments.directory.display()))
    })?;
    let prefix = prefix_for_pkgconfig(&root)?;
    let mut entries = libraries()?;
    for (name, text) in carried::HEADERS {
        entries.push(Entry::new(
            "include",
            name,
            Content::Text((*text).to_owned()),
        ));
    }
    for (name, template) in carried::PKGCONFIG {
        entries.push(Entry::new(
            "lib/pkgconfig",
            name,
            Content::Text(fill_in(template, &prefix)),
        ));
    }
    let command = std::fs::read("/proc/self/exe")
        .map_err(|error| format!("this command cannot be copied: {error}"))?;
    entries.push(Entry::new("bin", "quorate", Content::Executable(command)));
    directory::update(&root, &entries)?;
    if let Some(warning) = carried::optimization_warning() {
        output::warn(warning);
    }
    Ok(Exit::Success)
}

/// The libraries, with the links `libNAME.so.8` and `libNAME.so` for a file `libNAME.so.8.1.0`.
fn libraries() -> Result<Vec<Entry>, CommandError> {
    let mut entries = Vec::new();
    for (file, bytes) in carried::libraries() {
        entries.push(Entry::new("lib", file, Content::Executable(bytes.to_vec())));
        if let [name, "so", major, _, _] = Vec::from_iter(file.split('.'))[..] {
            for link in [format!("{name}.so.{major}"), format!("{name}.so")] {
                entries.push(Entry::new("lib", &link, Content::Link(file)));
            }
        }
    }
    if entries.is_empty() {
        return Err(CommandError::internal(
            "this build contains no libraries; build the command with cargo",
        ));
    }
    Ok(entries)
}

fn prefix_for_pkgconfig(root: &Path) -> Result<String, CommandError> {
    let is_special =
        |character: char| character.is_control() || SPECIAL_CHARACTERS.contains(character);
    match root.to_str() {
        Some(path) if !path.contains(is_special) => {
            Ok(path.trim_end_matches('/').replace(' ', "\\ "))
        }
        _ => Err(CommandError::usage(format_args!(
            "{}: programs could not find libraries in this directory; choose a path in UTF-8 without any of {SPECIAL_CHARACTERS}",
            root.display()
        ))),
    }
}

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
