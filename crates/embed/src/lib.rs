//! Includes the shared library of a dependency in a program.
//!
//! Internal to Quorate: any release may change its interface.
//!
//! Stable cargo builds a dependency's `cdylib` but does not say where it is, and its name has a hash unless the dependency
//! is a path. It does pass the `rlib` of the same build to rustc, in whose process a macro runs. Unlike a second cargo in a
//! build script, this needs no network and uses the target, the profile and the sources that the user has chosen.

#![forbid(unsafe_code)]

use std::path::Path;

use proc_macro::TokenStream;

/// The bytes of the `cdylib` of the dependency with this crate name, as `&[u8]`. Empty if the code is only checked.
#[proc_macro]
pub fn include_cdylib(name: TokenStream) -> TokenStream {
    let prefix = format!("{name}=");
    let mut arguments = std::env::args_os().filter_map(|argument| argument.into_string().ok());
    let code = match arguments
        .find(|argument| argument.starts_with(&prefix) && argument.ends_with(".rlib"))
    {
        Some(argument) => {
            let library = Path::new(&argument[prefix.len()..]).with_extension("so");
            format!("include_bytes!({:?}).as_slice()", library.to_string_lossy())
        }
        None => "b\"\".as_slice()".to_owned(),
    };
    code.parse().expect("the code is an expression")
}
