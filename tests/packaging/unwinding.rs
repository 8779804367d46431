//! Code outside of the guard has no exception tables (`crates/ffi`).
//!
//! A thread that exits in a signal handler aborts the process if it was interrupted in a function with such a table.
//! `host_programs` interrupts at random moments, and misses a short function. This follows the calls in the machine code.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::process::Command;

use quorate_testkit::command::executable;
use quorate_testkit::compile::output_directory;
use quorate_testkit::{Library, Scratch};

use crate::{REPLACEMENTS, output_of};

fn objdump(options: &[&str], file: &Path) -> String {
    output_of(Command::new("objdump").args(options).arg(file))
}

fn address(word: &str) -> Option<u64> {
    u64::from_str_radix(word, 16).ok()
}

/// The functions whose frame description points to an exception table.
fn with_tables(file: &Path) -> BTreeSet<u64> {
    let function = |entry: &str| {
        let (_, table) = entry.split_once("Augmentation data:")?;
        table.lines().next()?.find(|c| !matches!(c, '0' | ' '))?;
        address(entry.split_once(" pc=")?.1.split_once("..")?.0)
    };
    let frames = objdump(&["--dwarf=frames"], file);
    frames.split("\n\n").filter_map(function).collect()
}

/// The name of each function, and the targets of its calls and jumps.
fn call_graph(file: &Path) -> BTreeMap<u64, (String, Vec<u64>)> {
    // Without link-time optimization, calls go through the global offset table.
    let slot = |line: &str| {
        Some((
            address(line.split(' ').next()?)?,
            address(line.split_once("*ABS*+0x")?.1)?,
        ))
    };
    let slots = BTreeMap::from_iter(objdump(&["--dynamic-reloc"], file).lines().filter_map(slot));
    let target = |line: &str| {
        if let Some((_, comment)) = line.split_once("# ") {
            let operand = address(comment.split(' ').next()?)?;
            return Some(slots.get(&operand).copied().unwrap_or(operand));
        }
        let (instruction, _) = line.split('#').next()?.split_once(" <")?;
        address(instruction.split_whitespace().last()?)
    };
    let function = |code: &str| {
        let (start, name) = code.lines().next()?.split_once(' ')?;
        let targets = code.lines().filter_map(target).collect();
        Some((address(start)?, (name.to_owned(), targets)))
    };
    let code = objdump(&["--disassemble", "--demangle"], file);
    code.split("\n\n").filter_map(function).collect()
}

#[quorate_testkit::test("build objdump")]
fn unguarded_code_has_no_exception_tables() {
    assert_no_tables(&Library::Ours.find().expect("the libraries are built"));
}

/// The copies in the command are compiled with other settings, which also differ between the profiles.
#[quorate_testkit::test("build objdump")]
fn exported_libraries_have_none_either() {
    for command in [
        executable().into(),
        output_directory().with_file_name("quorate"),
    ] {
        let scratch = Scratch::new("unwinding");
        output_of(Command::new(command).arg("export").arg(scratch.path()));
        assert_no_tables(&scratch.path().join("lib"));
    }
}

/// glibc's functions unblock the signal that cancels a thread, which then unwinds within the guard.
#[quorate_testkit::test("build objdump")]
fn no_library_sets_its_signal_mask_through_glibc() {
    let directory = Library::Ours.find().expect("the libraries are built");
    for soname in sonames() {
        let symbols = objdump(&["--dynamic-syms"], &directory.join(soname));
        for function in ["pthread_sigmask", "sigprocmask"] {
            assert!(!symbols.contains(function), "{soname} calls {function}");
        }
    }
}

fn sonames() -> impl Iterator<Item = &'static str> {
    let replacements = REPLACEMENTS.iter().map(|library| library.soname);
    replacements.chain(["libncssdk.so.1"])
}

fn assert_no_tables(directory: &Path) {
    for soname in sonames() {
        let file = directory.join(soname);
        let (tables, mut unvisited) = (with_tables(&file), call_graph(&file));
        let symbols = objdump(&["--dynamic-syms"], &file);
        let exported = symbols.lines().filter(|line| line.contains(" .text"));
        let mut pending =
            Vec::from_iter(exported.filter_map(|line| address(line.split(' ').next()?)));
        let (mut guards, mut found) = (0, Vec::new());
        while let Some(function) = pending.pop() {
            let Some((name, targets)) = unvisited.remove(&function) else {
                continue;
            };
            let has_table = tables.contains(&function);
            if name.contains("quorate_ffi::caught") {
                guards += usize::from(has_table);
            } else if name.contains("panic") || name.contains("_fail") {
                // Only a bug gets there.
            } else if has_table {
                found.push(name);
            } else {
                pending.extend(targets);
            }
        }
        assert!(guards > 0, "{soname}: the guard's table was not found");
        assert!(found.is_empty(), "{soname}: expected none, found {found:?}");
    }
}
