//! Generates the C headers with cbindgen, sets the linker options of the `cdylib`, and tells
//! `quorate-spawn`, which carries the libraries, how they are built.
//!
//! Compiling cbindgen would be a quarter of every build. So the headers in `include/` are
//! committed, and cbindgen runs only with the feature `headers`: `make headers` updates them, and
//! `make lint` fails if they are stale.

#[cfg(feature = "headers")]
#[path = "src/headers/list.rs"]
mod list;

fn main() {
    #[cfg(feature = "headers")]
    headers::write_all();

    // The libraries have to be linked again when their table or a version script changes.
    println!("cargo::rerun-if-changed=abi");
    // nodelete: the threads of libncssdk may still run after dlclose(). crates/ffi explains -init.
    println!(
        "cargo::rustc-link-arg-cdylib=-Wl,-z,nodelete,-Bsymbolic-functions,-init,quorate_sdk_loaded"
    );
    for (key, variable) in [
        ("opt_level", "OPT_LEVEL"),
        ("sources", "CARGO_MANIFEST_DIR"),
    ] {
        let value = std::env::var(variable).expect("cargo sets the variable");
        println!("cargo::metadata={key}={value}");
    }
}

#[cfg(feature = "headers")]
mod headers {
    use std::path::{Path, PathBuf};
    use std::{env, fs};

    use cbindgen::Config;

    use crate::list::{HEADERS, Header, LIBQUORATE_SOURCES};

    /// Writes the headers into `$QUORATE_HEADERS_DIR`, or else into cargo's output directory.
    pub(crate) fn write_all() {
        let directory = env::var_os("QUORATE_HEADERS_DIR").or(env::var_os("OUT_DIR"));
        let directory = PathBuf::from(directory.expect("cargo sets OUT_DIR"));
        // The directory changes below, so cargo runs this script in every build with the feature.
        println!("cargo::rerun-if-changed={}", directory.display());
        fs::create_dir_all(directory.join("corosync")).expect("the directory is writable");
        let write = |name, text| fs::write(directory.join(name), text).expect(name);
        for header in &HEADERS {
            write(header.name, text_of(header));
        }
        let root = Path::new("simulator/runtime/libquorate");
        write(
            "quorate.h",
            generate(config_in(root), root, &LIBQUORATE_SOURCES),
        );
    }

    fn text_of(header: &Header) -> String {
        let root = Path::new(".");
        let mut config = config_in(root);
        config.style = header.style;
        config.include_guard = Some(header.guard.to_owned());
        config.sys_includes = header.includes.iter().map(ToString::to_string).collect();
        config.after_includes = Some(fs::read_to_string(header.fragment).expect(header.fragment));
        // C90 does not know the comments that cbindgen writes.
        let to_c90 = |line: &str| match line.split_once(" // ") {
            Some((code, comment)) => format!("{} /* {comment} */\n", code.trim_end()),
            None => format!("{line}\n"),
        };
        generate(config, root, header.sources)
            .lines()
            .map(to_c90)
            .collect()
    }

    fn config_in(directory: &Path) -> Config {
        Config::from_file(directory.join("cbindgen.toml")).expect("cbindgen.toml is valid")
    }

    fn generate(config: Config, root: &Path, sources: &[&str]) -> String {
        let mut builder = cbindgen::Builder::new().with_config(config);
        for source in sources {
            builder = builder.with_src(root.join(source));
        }
        let mut text = Vec::new();
        builder
            .generate()
            .expect("cbindgen understands the sources")
            .write(&mut text);
        let text = String::from_utf8(text).expect("cbindgen writes UTF-8");
        // cbindgen leaves an empty first line, and blanks at line ends.
        text.trim_start()
            .lines()
            .map(|line| line.trim_end().to_owned() + "\n")
            .collect()
    }
}
