//! Daemons that use corosync's client libraries, each with the originals and with ours, on real and on simulated nodes.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};
use std::thread;

use crate::any_cluster::{AnyCluster, RunningProgram};
use crate::command::config_with;
use crate::compare::assert_same;
use crate::{Cluster, Library, Scratch, source_root, wait_until};

/// A cluster, and the client libraries of the programs in it.
pub struct Setting {
    /// Real or simulated.
    pub cluster: AnyCluster,
    /// The originals or ours.
    pub library: Library,
}

/// Plays a history in a real and a simulated cluster with both libraries, and compares the results.
pub fn compare(nodes: usize, play: fn(&Setting) -> String) {
    compare_with(nodes, "", play);
}

/// Like [`compare`], with additional lines in the section `quorum`.
pub fn compare_with(nodes: usize, quorum: &str, play: fn(&Setting) -> String) {
    let scratch = Scratch::new("libraries");
    let config = config_with(&scratch, nodes, quorum);
    let real = |library| {
        let cluster = AnyCluster::Real(Cluster::builder().nodes(nodes).quorum(quorum).start());
        play(&Setting { cluster, library })
    };
    let simulated = |library| {
        let cluster = AnyCluster::simulated("libraries", &config);
        play(&Setting { cluster, library })
    };
    // Runs all at once: the daemons wait long for missing nodes.
    let results = thread::scope(|scope| {
        let (real, simulated) = (&real, &simulated);
        let real = Library::BOTH.map(|library| scope.spawn(move || real(library)));
        let simulated = Library::BOTH.map(|library| scope.spawn(move || simulated(library)));
        [("real", real), ("simulated", simulated)].map(|(cluster, [original, ours])| {
            [("the original", original), ("our", ours)].map(|(library, thread)| {
                thread.join().unwrap_or_else(|panic| {
                    let reason = panic.downcast::<String>().unwrap_or_default();
                    panic!("{cluster} cluster with {library} libraries: {reason}")
                })
            })
        })
    });
    let [[expected, ours], simulated] = results;
    assert_same("our libraries", &expected, &ours);
    for (library, text) in Library::BOTH.iter().zip(simulated) {
        assert_same(&format!("simulated, {library:?}"), &expected, &text);
    }
}

impl Setting {
    /// Starts a program on a node.
    pub fn start(&self, node: u32, words: &[&str]) -> RunningProgram {
        self.cluster.start_with(self.library, node, words)
    }

    /// Starts a script of `tests/simulator/programs`, which gets the number of the node, the directory of the cluster, and these
    /// arguments. It is root in its own mount and process namespaces.
    pub fn start_script(&self, node: u32, script: &str, arguments: &[&str]) -> RunningProgram {
        let script = source_root().join("tests/simulator/programs").join(script);
        let script = script.display().to_string();
        let directory = self.cluster.directory().display().to_string();
        let number = node.to_string();
        let namespaces = match &self.cluster {
            AnyCluster::Real(_) => "-mpf",
            // Simulated nodes have no network, and their programs no privileges.
            AnyCluster::Simulated { .. } => "-rmnpf",
        };
        let unshare = ["unshare", namespaces, "--kill-child", "--mount-proc"];
        let program = [script.as_str(), &number, &directory];
        self.start(node, &[&unshare[..], &program, arguments].concat())
    }
}

impl AnyCluster {
    /// Starts a program on a node, with these client libraries.
    pub fn start_with(&self, library: Library, node: u32, words: &[&str]) -> RunningProgram {
        let libraries = format!("LD_LIBRARY_PATH={}", directory_of(library).display());
        self.start(node, &[&["env", &libraries], words].concat())
    }
}

fn directory_of(library: Library) -> PathBuf {
    let directory = library.find().expect("checked before");
    directory.canonicalize().expect("it exists")
}

fn is_client_library(file: &Path) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let services = ["cfg", "cmap", "cpg", "quorum", "votequorum"];
    services
        .iter()
        .any(|service| name.starts_with(&format!("lib{service}.so")))
}

impl RunningProgram {
    /// Waits until it and its child processes have loaded exactly these of corosync's client libraries, none from
    /// the other implementation.
    pub fn wait_loaded(&self, library: Library, names: &[&str]) {
        let file = |name: &&str| directory_of(library).join(name).canonicalize();
        let expected: Result<BTreeSet<_>, _> = names.iter().map(file).collect();
        let expected = expected.expect("they are there");
        wait_until(&format!("{expected:?} to be loaded"), || {
            let mut loaded = mapped_files(self.process.id());
            loaded.retain(|file| is_client_library(file));
            match loaded == expected {
                true => Ok(()),
                false => Err(format!("{loaded:?}")),
            }
        });
    }

    /// Whether it or a child process has mapped a file whose name starts like this.
    pub fn has_mapped(&self, name: &str) -> bool {
        let is_wanted = |file: &PathBuf| {
            file.file_name()
                .is_some_and(|file| file.to_string_lossy().starts_with(name))
        };
        mapped_files(self.process.id()).iter().any(is_wanted)
    }
}

/// The files that a process and its descendants have mapped.
fn mapped_files(process: u32) -> BTreeSet<PathBuf> {
    let entries = fs::read_dir("/proc").expect("it is there").flatten();
    let parents = entries.filter_map(|entry| {
        let status = fs::read_to_string(entry.path().join("status")).ok()?;
        let parent = status.lines().find_map(|line| line.strip_prefix("PPid:"))?;
        let pid = entry.file_name().to_str()?.parse::<u32>().ok()?;
        Some((pid, parent.trim().parse::<u32>().ok()?))
    });
    let parents: Vec<_> = parents.collect();
    let mut family = vec![process];
    let mut next = 0;
    while let Some(parent) = family.get(next).copied() {
        family.extend(
            parents
                .iter()
                .filter(|(_, of)| *of == parent)
                .map(|(pid, _)| *pid),
        );
        next += 1;
    }
    let maps = family
        .iter()
        .filter_map(|pid| fs::read_to_string(format!("/proc/{pid}/maps")).ok());
    let file = |line: &str| Some(PathBuf::from(&line[line.find('/')?..]));
    maps.flat_map(|text| text.lines().filter_map(file).collect::<Vec<_>>())
        .collect()
}
