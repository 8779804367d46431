//! Embeds the C libraries of this workspace in a program, so that `cargo install` and `pip install`
//! deliver them.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! To embed the libraries, the build has to find their files. Stable cargo builds a dependency's
//! `cdylib` and `staticlib`, but does not say where they are, and may run a build script before
//! they exist. However, cargo passes the path of the dependency's `rlib` to rustc, and the other
//! files lie beside the `rlib`. A procedural macro runs inside rustc, so it can read that path from
//! the command line, link the shared libraries, and expand to their bytes.
//!
//! Unlike a second cargo in a build script, this needs no network, and it uses the target, the
//! profile and the sources that the user has chosen.

#![forbid(unsafe_code)]

mod link;
mod rustc;
mod table;

use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::path::PathBuf;
use std::{env, fs, io};

use proc_macro::{Literal, TokenStream};

/// Links Quorate's C libraries, and expands to their bytes as a `(u64, &[(&str, &[u8])])`: a hash
/// of all libraries, and the file name and content of each library. The list is empty if the code
/// is only checked or documented. In a real build, a missing library is a compile error.
///
/// The calling crate must depend on `quorate`, `libquorate` and `quorate-preload`, and its build
/// script must set `QUORATE_SOURCES` to the directory that contains `abi`.
#[proc_macro]
pub fn include_libraries(_: TokenStream) -> TokenStream {
    let code = match libraries() {
        Ok(libraries) => {
            let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one(&libraries);
            let entries = libraries
                .iter()
                .map(|(name, bytes)| format!("({name:?}, {})", Literal::byte_string(bytes)));
            format!("({hash}, &[{}])", Vec::from_iter(entries).join(","))
        }
        Err(error) => {
            let message = format!("Quorate's C libraries cannot be linked: {error}");
            format!("compile_error!({message:?})")
        }
    };
    code.parse().expect("the code is an expression")
}

/// Returns the libraries to embed: those of `abi/libraries.txt`, which are linked here, and the
/// preload library, which cargo has already linked.
fn libraries() -> io::Result<Vec<link::Library>> {
    if !rustc::generates_code() {
        return Ok(Vec::new());
    }
    let preload = rustc::rlib_of("quorate_preload")?;
    let sources = env::var_os("QUORATE_SOURCES").map(PathBuf::from);
    let sources = sources.ok_or_else(|| io::Error::other("QUORATE_SOURCES is not set"))?;
    let mut libraries = link::link_all(&sources.join("abi"), &preload.with_file_name(""))?;
    libraries.push((
        "libquorate_preload.so".to_owned(),
        fs::read(preload.with_extension("so"))?,
    ));
    Ok(libraries)
}
