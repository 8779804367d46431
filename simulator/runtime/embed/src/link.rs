//! Links the shared libraries from cargo's static libraries, as the Makefile does.
//!
//! A `cdylib` cannot take their place. rustc gives its symbols no versions, and one library with all functions would
//! also replace those of corosync's libraries that a program is meant to keep.

use std::path::{Path, PathBuf};
use std::{fs, io};

use crate::{Library, rustc};

const COMMON: &str = "libcorosync_common.so.4.0.0";
const CLIENTS: [&str; 5] = [
    "libvotequorum.so.8.1.0",
    "libquorum.so.5.1.0",
    "libcmap.so.4.1.0",
    "libcfg.so.7.3.0",
    "libcpg.so.4.1.0",
];
const NCSSDK: &str = "libncssdk.so.1.0.0";
const CONTROL: &str = "libquorate.so.0.1.0";

/// The Makefile explains the options.
const OPTIONS: &str = "-Wl,--gc-sections,-Bsymbolic-functions,--no-undefined-version,--build-id,--strip-debug,\
    -z,relro,-z,now,-z,noexecstack,-init,quorate_library_loaded";
const CLIENT_OPTIONS: [&str; 2] = [
    "-Wl,--enable-new-dtags,-rpath,$ORIGIN,--no-as-needed",
    "-l:libcorosync_common.so.4.0.0",
];
const SYSTEM_LIBRARIES: [&str; 6] = [
    "-Wl,--as-needed",
    "-lgcc_s",
    "-lpthread",
    "-ldl",
    "-lrt",
    "-lm",
];

/// Links the drop-in from the archive `clients`, and libquorate from `control`, with the version scripts in `maps`.
pub(crate) fn link_all(clients: &Path, control: &Path, maps: &Path) -> io::Result<Vec<Library>> {
    let linker = Linker {
        maps,
        output: clients.with_file_name(format!("quorate-link-{}", std::process::id())),
    };
    fs::create_dir_all(&linker.output)?;
    let mut libraries = vec![
        linker.link(COMMON, clients, &[])?,
        linker.link(NCSSDK, clients, &["-Wl,-z,nodelete"])?,
        linker.link(CONTROL, control, &[])?,
    ];
    for file in CLIENTS {
        libraries.push(linker.link(file, clients, &CLIENT_OPTIONS)?);
    }
    Ok(libraries)
}

struct Linker<'a> {
    maps: &'a Path,
    /// A temporary directory.
    output: PathBuf,
}

impl Linker<'_> {
    fn link(&self, file: &'static str, archive: &Path, options: &[&str]) -> io::Result<Library> {
        let parts = Vec::from_iter(file.split('.'));
        let soname = parts[..3].join(".");
        let map = self.maps.join(parts[0]).with_extension("map");
        let library = self.output.join(file);

        let mut command = rustc::linker();
        command.args(["-shared", OPTIONS, &format!("-Wl,-soname,{soname}")]);
        command
            .args(["-Xlinker", "--version-script", "-Xlinker"])
            .arg(map);
        command
            .arg("-Wl,--whole-archive")
            .arg(archive)
            .arg("-Wl,--no-whole-archive");
        command
            .arg("-L")
            .arg(&self.output)
            .args(options)
            .args(SYSTEM_LIBRARIES);
        command.arg("-o").arg(&library);
        let reason = match command.output() {
            Ok(output) if output.status.success() => return Ok((file, fs::read(library)?)),
            Ok(output) => String::from_utf8_lossy(&output.stderr).into_owned(),
            Err(error) => error.to_string(),
        };
        Err(io::Error::other(format!("{command:?}: {reason}")))
    }
}

impl Drop for Linker<'_> {
    fn drop(&mut self) {
        // What remains is in cargo's target directory, and does no harm.
        let _ = fs::remove_dir_all(&self.output);
    }
}
