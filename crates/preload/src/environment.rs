//! Keeps a program and its children in their cluster, whatever they do to their environment.
//!
//! The library saves `QUORATE_RUN_DIR` and its own path when it is loaded. The saved directory applies while the variable
//! is missing, and both are added to the environment of every new program that lacks them.

use std::ffi::{CStr, c_char};
use std::sync::atomic::{AtomicPtr, Ordering};

use quorate_clock::programs::LIBRARY;

use crate::scratch::with_words;

const RUN_DIR: &CStr = c"QUORATE_RUN_DIR";
const PRELOAD: &CStr = c"LD_PRELOAD";

/// A list of strings that ends with null, as `argv` and `envp`.
pub(crate) type Strings = *const *const c_char;

static FIRST_RUN_DIR: AtomicPtr<c_char> = AtomicPtr::new(std::ptr::null_mut());
static OWN_PATH: AtomicPtr<c_char> = AtomicPtr::new(std::ptr::null_mut());

#[used]
#[unsafe(link_section = ".init_array")]
static SAVE: extern "C" fn() = save;

extern "C" fn save() {
    // SAFETY: Dl_info is plain data, and the address is only looked up. The name lives as long as this library. The
    // variable is copied, because programs overwrite their first environment to change their title.
    unsafe {
        let mut info: libc::Dl_info = std::mem::zeroed();
        if libc::dladdr(save as *const _, &mut info) != 0 {
            OWN_PATH.store(info.dli_fname.cast_mut(), Ordering::Relaxed);
        }
        if let Some(dir) = variable(RUN_DIR) {
            FIRST_RUN_DIR.store(libc::strdup(dir.as_ptr()), Ordering::Release);
        }
    }
}

fn saved(string: &AtomicPtr<c_char>) -> Option<&'static CStr> {
    let string = string.load(Ordering::Acquire);
    // SAFETY: `save` has stored a string that is never freed.
    (!string.is_null()).then(|| unsafe { CStr::from_ptr(string) })
}

/// A variable of this process, unless it is empty.
fn variable(name: &CStr) -> Option<&'static CStr> {
    // SAFETY: the name is terminated. The value stays valid unless the program changes the variable meanwhile, which no
    // C program may do next to a getenv.
    let value = unsafe {
        let value = libc::getenv(name.as_ptr());
        (!value.is_null()).then(|| CStr::from_ptr(value))?
    };
    (!value.is_empty()).then_some(value)
}

/// The node's directory; `None` without one, and in a set-user-ID program.
pub(crate) fn run_dir() -> Option<&'static CStr> {
    // SAFETY: getauxval takes no pointers.
    if unsafe { libc::getauxval(libc::AT_SECURE) } != 0 {
        return None;
    }
    variable(RUN_DIR).or_else(|| saved(&FIRST_RUN_DIR))
}

/// The environment of this process.
pub(crate) fn current() -> Strings {
    unsafe extern "C" {
        static mut environ: Strings;
    }
    // SAFETY: as for getenv.
    unsafe { environ }
}

/// The strings of a list, which may be null.
///
/// # Safety
///
/// The list and its strings are valid while the iterator is used.
unsafe fn strings<'a>(list: Strings) -> impl Iterator<Item = &'a CStr> + Clone {
    (0..).map_while(move |at| {
        // SAFETY: up to its null, by the contract.
        let string = unsafe { *list.as_ref().map(|_| list.add(at))? };
        // SAFETY: by the contract.
        (!string.is_null()).then(|| unsafe { CStr::from_ptr(string) })
    })
}

fn value_of<'a>(entry: &'a CStr, name: &CStr) -> Option<&'a [u8]> {
    let rest = entry.to_bytes().strip_prefix(name.to_bytes())?;
    rest.strip_prefix(b"=")
}

/// The name of a variable, and the parts of its value.
type Variable<'a> = (&'static CStr, [&'a [u8]; 3]);

/// The variables that an environment must get instead of its own.
///
/// # Safety
///
/// As for [`strings`].
unsafe fn missing<'a>(envp: Strings) -> [Option<Variable<'a>>; 2] {
    let (Some(dir), Some(own)) = (run_dir(), saved(&OWN_PATH).map(CStr::to_bytes)) else {
        return [None; 2];
    };
    // SAFETY: by the contract.
    let entries = unsafe { strings(envp) };
    let values = |name| {
        entries
            .clone()
            .filter_map(move |entry| value_of(entry, name))
    };
    // Of several entries, getenv finds the first and the dynamic linker the last.
    let has_dir = values(RUN_DIR).next().is_some_and(|dir| !dir.is_empty());
    let others = values(PRELOAD).last().unwrap_or_default();
    let mut libraries = others.split(|byte| b" :".contains(byte));
    let has_library = libraries.any(|path| path == own || path.ends_with(LIBRARY.as_bytes()));
    let separator: &[u8] = if others.is_empty() { b"" } else { b" " };
    [
        (!has_dir).then_some((RUN_DIR, [dir.to_bytes(), b"", b""])),
        (!has_library).then_some((PRELOAD, [own, separator, others])),
    ]
}

/// Calls `start` with an environment that has the variables of `envp` and those of the cluster. `None` if there is no
/// memory.
///
/// # Safety
///
/// As for [`strings`].
pub(crate) unsafe fn completed<R>(envp: Strings, start: impl FnOnce(Strings) -> R) -> Option<R> {
    // SAFETY: by the contract.
    let (added, entries) = unsafe { (missing(envp), strings(envp)) };
    if added.iter().all(Option::is_none) {
        return Some(start(envp));
    }
    let added = added.iter().flatten();
    let is_kept = |entry: &&CStr| {
        added
            .clone()
            .all(|(name, _)| value_of(entry, name).is_none())
    };
    let parts =
        |&(name, [a, b, c]): &(&'static CStr, [_; 3])| [name.to_bytes(), b"=", a, b, c, b"\0"];
    let slots = entries.clone().count() + 3;
    let bytes: usize = added.clone().flat_map(parts).map(<[u8]>::len).sum();
    with_words(slots + bytes.div_ceil(8), |words| {
        // SAFETY: the zeroed words have room for the list with its null, and behind it for the new strings.
        unsafe {
            let (mut slot, mut text) =
                (words.cast::<*const c_char>(), words.add(slots).cast::<u8>());
            let mut push = |string| {
                slot.write(string);
                slot = slot.add(1);
            };
            entries
                .filter(is_kept)
                .for_each(|entry| push(entry.as_ptr()));
            for variable in added.clone() {
                push(text.cast());
                for part in parts(variable) {
                    text.copy_from_nonoverlapping(part.as_ptr(), part.len());
                    text = text.add(part.len());
                }
            }
        }
        start(words.cast())
    })
}

/// Adds the variables of the cluster to this process's own environment, for functions that start a shell with it. Like
/// them, this allocates.
pub(crate) fn restore() {
    let own = current();
    // SAFETY: the environment of the process; each string is copied before the scratch memory ends. The new entries are
    // the last ones, so the old list is not read after it has changed.
    unsafe {
        completed(own, |envp| {
            let added = missing(own).into_iter().flatten().count();
            let entries = strings(envp);
            for entry in entries.clone().skip(entries.count() - added) {
                let copy = libc::strdup(entry.as_ptr());
                if !copy.is_null() {
                    libc::putenv(copy);
                }
            }
        });
    }
}

/// AddressSanitizer refuses to start unless it is the first library. It calls this function for its default options.
#[unsafe(no_mangle)]
extern "C" fn __asan_default_options() -> *const c_char {
    c"verify_asan_link_order=0".as_ptr()
}
