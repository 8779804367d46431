//! Keeps a program and its children in their cluster, whatever they do to their environment.
//!
//! The library saves the cluster's variables and its own path when it is loaded. A saved value applies while its variable
//! is missing, and all are added to the environment of every new program that lacks them.
//!
//! Outside a cluster, the same holds for the variables that [request one](super::own_cluster).
//! Otherwise a tool that pcs starts with a fresh environment would reach the machine's corosync.

use std::ffi::{CStr, c_char};
use std::sync::atomic::{AtomicPtr, Ordering};

use quorate_preload_protocol::programs::{self, LIBRARY, NODE_PREFIX, ONLY_CONNECTING};

use crate::support::scratch::with_words;

const PRELOAD: &CStr = c"LD_PRELOAD";

/// A variable of the cluster, with its value when the library was loaded.
pub(crate) struct Inherited {
    name: &'static CStr,
    first: AtomicPtr<c_char>,
}

static RUN_DIR: Inherited = Inherited::new(c"QUORATE_RUN_DIR");
pub(crate) static HOSTNAME: Inherited = Inherited::new(c"QUORATE_HOSTNAME");
pub(crate) static RANDOM_SEED: Inherited = Inherited::new(c"QUORATE_RANDOM_SEED");
pub(crate) static FIRST_PROCESS: Inherited = Inherited::new(programs::FIRST_PROCESS);
static OF_CLUSTER: [&Inherited; 4] = [&RUN_DIR, &HOSTNAME, &RANDOM_SEED, &FIRST_PROCESS];

pub(super) static SCENARIO: Inherited = Inherited::new(programs::SCENARIO);
static OPTIONS: Inherited = Inherited::new(programs::OPTIONS);
pub(super) static COMMAND: Inherited = Inherited::new(c"QUORATE_COMMAND");
static OF_REQUEST: [&Inherited; 3] = [&SCENARIO, &OPTIONS, &COMMAND];

impl Inherited {
    const fn new(name: &'static CStr) -> Self {
        let first = AtomicPtr::new(std::ptr::null_mut());
        Self { name, first }
    }

    /// The value; `None` without one, and in a set-user-ID program.
    pub(crate) fn get(&self) -> Option<&'static CStr> {
        self.current().or_else(|| saved(&self.first))
    }

    fn current(&self) -> Option<&'static CStr> {
        possibly_empty(self.name).filter(|value| self.accepts(value.to_bytes()))
    }

    /// Whether a value counts as set. An empty scenario does, because a misspelled shell variable
    /// must not lead a test to the machine's corosync.
    fn accepts(&self, value: &[u8]) -> bool {
        !value.is_empty() || self.name == programs::SCENARIO
    }
}

/// A list of strings that ends with null, as `argv` and `envp`.
pub(crate) type Strings = *const *const c_char;

static OWN_PATH: AtomicPtr<c_char> = AtomicPtr::new(std::ptr::null_mut());

#[used]
#[unsafe(link_section = ".init_array")]
static SAVE: extern "C" fn() = save;

extern "C" fn save() {
    super::first_process::identify();
    let own_path = object_of(save as *const _).dli_fname;
    OWN_PATH.store(own_path.cast_mut(), Ordering::Relaxed);
    // SAFETY: the values are terminated. They are copied, because programs overwrite their first environment to change their
    // title.
    unsafe {
        for variable in OF_CLUSTER.into_iter().chain(OF_REQUEST) {
            if let Some(value) = variable.current() {
                let copy = libc::strdup(value.as_ptr());
                variable.first.store(copy, Ordering::Release);
            }
        }
    }
}

/// The loaded file that has this address; all zeros if there is none.
pub(crate) fn object_of(address: *const libc::c_void) -> libc::Dl_info {
    // SAFETY: Dl_info is plain data, and the address is only looked up.
    unsafe {
        let mut info = std::mem::zeroed();
        libc::dladdr(address, &mut info);
        info
    }
}

fn saved(string: &AtomicPtr<c_char>) -> Option<&'static CStr> {
    let string = string.load(Ordering::Acquire);
    // SAFETY: `save` has stored a string that is never freed.
    (!string.is_null()).then(|| unsafe { CStr::from_ptr(string) })
}

/// A variable of this process, unless it is empty or the program is set-user-ID or set-group-ID.
pub(crate) fn variable(name: &CStr) -> Option<&'static CStr> {
    possibly_empty(name).filter(|value| !value.is_empty())
}

/// A variable of this process, unless the program is set-user-ID or set-group-ID.
fn possibly_empty(name: &CStr) -> Option<&'static CStr> {
    // SAFETY: getauxval takes no pointers.
    if unsafe { libc::getauxval(libc::AT_SECURE) } != 0 {
        return None;
    }
    // SAFETY: the name is terminated. The value stays valid unless the program changes the variable meanwhile, which no
    // C program may do next to a getenv.
    unsafe {
        let value = libc::getenv(name.as_ptr());
        (!value.is_null()).then(|| CStr::from_ptr(value))
    }
}

/// The name by which this program was started, without its directory.
pub(crate) fn program_name() -> &'static [u8] {
    unsafe extern "C" {
        static mut program_invocation_short_name: *const c_char;
    }
    // SAFETY: glibc points this variable at a string before any constructor runs.
    unsafe { CStr::from_ptr(program_invocation_short_name) }.to_bytes()
}

/// The node's directory; `None` without one, and in a set-user-ID program.
pub(crate) fn run_dir() -> Option<&'static CStr> {
    RUN_DIR.get()
}

/// As [`run_dir`], also on a node with real daemons.
pub(crate) fn any_run_dir() -> Option<&'static CStr> {
    run_dir().or_else(|| variable(c"QUORATE_REAL_DIR"))
}

/// Whether this process is outside any cluster, although its variables say that it is in a test.
pub(super) fn is_cluster_requested() -> bool {
    any_run_dir().is_none() && (SCENARIO.get().is_some() || OPTIONS.get().is_some())
}

/// Makes the variables that request a cluster stay unset once the program has unset them.
pub(super) fn forget_request() {
    for variable in OF_REQUEST {
        variable
            .first
            .store(std::ptr::null_mut(), Ordering::Release);
    }
}

/// Whether this process belongs to a check or a property, and not to a program under test.
pub(crate) fn is_check() -> bool {
    variable(c"QUORATE_CHECK").is_some()
}

/// The id of the node; 0 without one.
pub(crate) fn node() -> u32 {
    let id = || {
        let mut parts = any_run_dir()?.to_bytes().rsplit(|byte| *byte == b'/');
        let name = parts.find(|part| !part.is_empty())?;
        let id = name.strip_prefix(NODE_PREFIX.as_bytes())?;
        std::str::from_utf8(id).ok()?.parse().ok()
    };
    id().unwrap_or(0)
}

/// Whether this library was loaded under a path that ends with [`ONLY_CONNECTING`]. Constructors of other libraries can
/// ask before [`save`] has run.
pub(crate) fn is_only_connecting() -> bool {
    let list = variable(PRELOAD).map_or(&[][..], CStr::to_bytes);
    let mut paths = saved(&OWN_PATH)
        .map_or(list, CStr::to_bytes)
        .split(|byte| b" :".contains(byte));
    let own = paths.find(|path| path.ends_with(LIBRARY.as_bytes()));
    own.is_some_and(|path| path.ends_with(ONLY_CONNECTING.as_bytes()))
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
pub(crate) unsafe fn strings<'a>(list: Strings) -> impl Iterator<Item = &'a CStr> + Clone {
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

/// A variable that is different for each new program, and its value.
pub(crate) type Extra<'a> = Option<(&'static CStr, &'a [u8])>;

/// The variables that an environment must get instead of its own, with `extra` if there is one.
///
/// # Safety
///
/// As for [`strings`].
unsafe fn missing<'a>(envp: Strings, extra: Extra<'a>) -> [Option<Variable<'a>>; 9] {
    // A program on a real node with the plain schedule has only `FIRST_PROCESS`, and may leave.
    let is_in_cluster = [&RUN_DIR, &HOSTNAME, &RANDOM_SEED]
        .iter()
        .any(|variable| variable.get().is_some());
    // SAFETY: by the contract.
    let entries = unsafe { strings(envp) };
    let values = |name| {
        entries
            .clone()
            .filter_map(move |entry| value_of(entry, name))
    };
    let is_request = is_cluster_requested() && values(programs::CONSUMED).next().is_none();
    let own = match saved(&OWN_PATH) {
        Some(own) if is_in_cluster || is_request => own.to_bytes(),
        _ => return [None; 9],
    };
    // Of several entries, getenv finds the first and the dynamic linker the last.
    let has = |variable: &Inherited| {
        values(variable.name)
            .next()
            .is_some_and(|value| variable.accepts(value))
    };
    let restored = |variable: &Inherited| {
        if has(variable) {
            return None;
        }
        Some((variable.name, [variable.get()?.to_bytes(), b"", b""]))
    };
    let [dir, host, seed, first] = OF_CLUSTER.map(restored);
    // A parent that passes a scenario on has chosen the options too, or has unset them.
    let [scenario, options, command] = if is_request && !has(&SCENARIO) {
        OF_REQUEST.map(restored)
    } else {
        [None; 3]
    };
    let others = values(PRELOAD).last().unwrap_or_default();
    let mut libraries = others.split(|byte| b" :".contains(byte));
    let has_library = libraries.any(|path| path == own || path.ends_with(LIBRARY.as_bytes()));
    let separator: &[u8] = if others.is_empty() { b"" } else { b" " };
    let library = (!has_library).then_some((PRELOAD, [own, separator, others]));
    let extra = extra.map(|(name, value)| (name, [value, b"", b""]));
    [
        dir, host, seed, first, scenario, options, command, library, extra,
    ]
}

/// Calls `start` with an environment that has the variables of `envp` and those of the cluster. `None` if there is no
/// memory.
///
/// # Safety
///
/// As for [`strings`].
pub(crate) unsafe fn with_variables<R>(
    envp: Strings,
    extra: Extra<'_>,
    start: impl FnOnce(Strings) -> R,
) -> Option<R> {
    // SAFETY: by the contract.
    let (added, entries) = unsafe { (missing(envp, extra), strings(envp)) };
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
    let slots = entries.clone().count() + added.clone().count() + 1;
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
pub(crate) fn restore(extra: Extra<'_>) {
    let own = current();
    // SAFETY: the environment of the process; each string is copied before the scratch memory ends. The new entries are
    // the last ones, so the old list is not read after it has changed.
    unsafe {
        with_variables(own, extra, |envp| {
            let added = missing(own, extra).into_iter().flatten().count();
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

/// Tells libquorate that this library is in the global scope of the process.
#[unsafe(no_mangle)]
extern "C" fn quorate_is_preloaded() {}
