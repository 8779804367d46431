//! The crates depend on each other only downwards. Above all, a production daemon links nothing of the simulator.

use std::path::Path;
use std::process::Command;

use quorate_testkit::source_root;
use serde_json::Value;

#[derive(Clone, Copy, Debug, PartialEq, PartialOrd)]
enum Layer {
    DropIn,
    Model,
    Runtime,
    Tools,
    Users,
}

fn layer(directory: &Path) -> Layer {
    let parts = directory.strip_prefix(source_root()).unwrap().iter();
    match Vec::from_iter(parts.map(|part| part.to_str().unwrap()))[..] {
        [] | ["crates", "client" | "ffi" | "ipc" | "ncs" | "proto"] => Layer::DropIn,
        ["simulator", "model", _] => Layer::Model,
        // The runtime hands libquorate to programs, along with the other C libraries.
        ["simulator", "runtime", _] | ["crates", "libquorate"] => Layer::Runtime,
        ["simulator", "tools", _] => Layer::Tools,
        _ => Layer::Users,
    }
}

#[test]
fn no_crate_depends_on_higher_layer() {
    let output = Command::new(env!("CARGO"))
        .args(["metadata", "--offline", "--no-deps", "--format-version=1"])
        .current_dir(source_root())
        .output()
        .unwrap();
    let metadata: Value =
        serde_json::from_slice(&output.stdout).unwrap_or_else(|_| panic!("{output:?}"));
    let mut of_drop_in = 0;
    for package in metadata["packages"].as_array().unwrap() {
        let own = layer(
            Path::new(package["manifest_path"].as_str().unwrap())
                .parent()
                .unwrap(),
        );
        let dependencies = package["dependencies"].as_array().unwrap().iter();
        let linked = dependencies.filter(|dependency| dependency["kind"] != "dev");
        for path in linked.filter_map(|dependency| dependency["path"].as_str()) {
            assert!(
                layer(path.as_ref()) <= own,
                "{} ({own:?}) depends on {path}",
                package["name"]
            );
            of_drop_in += usize::from(own == Layer::DropIn);
        }
    }
    assert!(
        of_drop_in > 0,
        "cargo has listed no dependency within the drop-in"
    );
}
