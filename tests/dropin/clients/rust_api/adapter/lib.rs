//! The functions of corosync's C libraries, written with the Rust API.
//!
//! A C test that preloads this library drives `quorate-client` as a Rust program would, and must
//! print what it prints with the original libraries. The adapter therefore only converts types. It
//! contains no precaution, and uses a hidden method only where the Rust API omits a detail of C,
//! such as a tracker's cookie. Finalizing a handle drops its session.
//!
//! Only single-threaded programs with valid pointers may call these functions. They have their own
//! copies of the C types, because the crate that defines those also exports the same functions.
#![expect(
    clippy::undocumented_unsafe_blocks,
    reason = "each block follows a pointer that the C API describes"
)]

use std::any::Any;
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::ffi::{CStr, c_char};
use std::os::fd::RawFd;
use std::rc::Rc;

use quorate_client::CsError::{self, *};
use quorate_client::{Error, Options, RingId};

mod cfg;
mod cmap;
mod cpg;
mod quorum;
mod votequorum;

const DISPATCH_ONE: u32 = 1;
const DISPATCH_ALL: u32 = 2;
const DISPATCH_ONE_NONBLOCKING: u32 = 4;

/// The result of a C function.
struct Failure(CsError);

impl From<Error> for Failure {
    fn from(error: Error) -> Self {
        Self(error.code())
    }
}

type Result<T = ()> = std::result::Result<T, Failure>;

/// Runs the program's callback for an event.
type Callback = Box<dyn FnOnce()>;

/// The state behind a handle of one library.
trait Session: Any {
    fn raw_fd(&self) -> RawFd;

    /// Takes an event, and waits for one if `waits` is set.
    fn next(&self, handle: u64, waits: bool) -> Result<Option<Callback>>;
}

/// A session, tracker or iteration.
struct Entry {
    value: Rc<dyn Any>,
    context: usize,
}

thread_local! {
    /// By handle. A removed entry stays as `None`, so that no handle is used twice.
    static ENTRIES: RefCell<BTreeMap<u64, Option<Entry>>> = RefCell::default();
}

fn insert(value: impl Any, context: usize) -> u64 {
    ENTRIES.with_borrow_mut(|entries| {
        let handle = entries.len() as u64 + 1;
        let value = Rc::new(value);
        entries.insert(handle, Some(Entry { value, context }));
        handle
    })
}

fn with_entry<T>(handle: u64, act: impl FnOnce(&mut Entry) -> T) -> Result<T> {
    let result = ENTRIES.with_borrow_mut(|entries| entries.get_mut(&handle)?.as_mut().map(act));
    result.ok_or(Failure(CS_ERR_BAD_HANDLE))
}

fn get<T: Any>(handle: u64) -> Result<Rc<T>> {
    let value = with_entry(handle, |entry| Rc::clone(&entry.value))?;
    value.downcast().map_err(|_| Failure(CS_ERR_BAD_HANDLE))
}

fn remove(handle: u64) -> Result {
    let entry = ENTRIES.with_borrow_mut(|entries| entries.get_mut(&handle)?.take());
    entry.map(drop).ok_or(Failure(CS_ERR_BAD_HANDLE))
}

fn dispatch<S: Session>(handle: u64, mode: u32) -> Result {
    loop {
        // The session is not borrowed during the callback, which may drop it.
        let next = get::<S>(handle)?.next(handle, mode == DISPATCH_ONE)?;
        match next {
            Some(callback) => callback(),
            None if mode == DISPATCH_ONE_NONBLOCKING => return Err(Failure(CS_ERR_TRY_AGAIN)),
            None => return Ok(()),
        }
        get::<S>(handle)?;
        if mode != DISPATCH_ALL {
            return Ok(());
        }
    }
}

fn options() -> Options {
    Options::from_environment().expect("no variable is set")
}

/// Writes an output parameter, unless it is NULL.
fn store<T>(target: *mut T, value: T) -> Result {
    if !target.is_null() {
        unsafe { target.write(value) };
    }
    Ok(())
}

fn bytes_of<'a>(text: *const c_char) -> &'a [u8] {
    unsafe { CStr::from_ptr(text) }.to_bytes()
}

/// A string in a C array.
fn array_of<const N: usize>(text: &str) -> [u8; N] {
    let mut array = [0; N];
    array[..text.len()].copy_from_slice(text.as_bytes());
    array
}

/// A string that the program frees.
fn allocated(text: &str) -> *mut c_char {
    unsafe { libc::strndup(text.as_ptr().cast(), text.len()) }
}

fn numbers(nodes: &[quorate_client::NodeId]) -> Vec<u32> {
    nodes.iter().map(|node| node.0).collect()
}

#[repr(C)]
struct Ring {
    node: u32,
    seq: u64,
}

impl From<RingId> for Ring {
    fn from(ring: RingId) -> Self {
        Self {
            node: ring.node.0,
            seq: ring.seq,
        }
    }
}

/// Exports C functions whose bodies return a [`Result`].
macro_rules! export {
    ($(fn $name:ident($($argument:ident: $Type:ty),* $(,)?) $body:block)*) => {$(
        #[unsafe(no_mangle)]
        extern "C" fn $name($($argument: $Type),*) -> quorate_client::CsError {
            let body = || -> $crate::Result { $body };
            body().map_or_else(|failure| failure.0, |()| quorate_client::CsError::CS_OK)
        }
    )*};
}
use export;

/// Exports the functions that all libraries have.
macro_rules! export_common {
    ($Session:ty: $dispatch:ident, $fd_get:ident, $finalize:ident $(, $get:ident, $set:ident)?) => {
        $crate::export! {
            fn $dispatch(handle: u64, mode: u32) {
                $crate::dispatch::<$Session>(handle, mode)
            }
            fn $fd_get(handle: u64, fd: *mut i32) {
                $crate::store(fd, $crate::get::<$Session>(handle)?.raw_fd())
            }
            fn $finalize(handle: u64) {
                $crate::remove(handle)
            }
            $(
                fn $get(handle: u64, context: *mut usize) {
                    $crate::store(context, $crate::with_entry(handle, |entry| entry.context)?)
                }
                fn $set(handle: u64, context: usize) {
                    $crate::with_entry(handle, |entry| entry.context = context)
                }
            )?
        }
    };
}
use export_common;
