//! libcmap.

use std::assert_matches;
use std::cell::{Cell, RefCell};
use std::ffi::{CString, c_char};
use std::os::fd::{AsRawFd, RawFd};
use std::{slice, vec};

use quorate_client::CsError::*;
use quorate_client::cmap::{Event, Map, TrackFlags};
use quorate_client::raw::{CmapBuffer, value_type};
use quorate_client::{Cmap, Error, VALUE_MAX, Value};

use crate::{
    Callback, Failure, Result, Session, allocated, array_of, bytes_of, export, export_common, get,
    insert, options, remove, store,
};

#[repr(C)]
struct NotifyValue {
    kind: u32,
    len: usize,
    data: *const u8,
}

type Notify = extern "C" fn(u64, u64, u32, *const c_char, NotifyValue, NotifyValue, usize);

struct Tracker {
    notify: Notify,
    user_data: usize,
    number: Cell<u64>,
}

type Keys = RefCell<vec::IntoIter<String>>;

impl Session for Cmap {
    fn raw_fd(&self) -> RawFd {
        self.as_raw_fd()
    }

    /// Only the raw event names its tracker.
    fn next(&self, handle: u64, waits: bool) -> Result<Option<Callback>> {
        if waits {
            self.wait(None)?;
        }
        let mut buffer = CmapBuffer::new();
        let Some(event) = self.next_event(&mut buffer)? else {
            return Ok(None);
        };
        let cookie = event.cookie;
        let event = Event::from(event);
        Ok(Some(Box::new(move || call_back(handle, cookie, event))))
    }
}

fn call_back(handle: u64, cookie: u64, event: Event) {
    let Ok(tracker) = get::<Tracker>(cookie) else {
        return;
    };
    let change = match (&event.old, &event.new) {
        (None, _) => TrackFlags::ADD,
        (_, None) => TrackFlags::DELETE,
        _ => TrackFlags::MODIFY,
    };
    let key = CString::new(event.key).expect("a key has no NUL");
    let values = [event.new, event.old].map(|value| value.map_or_default(stored));
    let [new, old] = values.each_ref().map(|(kind, bytes)| NotifyValue {
        kind: u32::from(*kind),
        len: bytes.len(),
        data: bytes.as_ptr(),
    });
    (tracker.notify)(
        handle,
        cookie,
        change.0,
        key.as_ptr(),
        new,
        old,
        tracker.user_data,
    );
}

/// The type and the bytes of an existing key.
fn read(handle: u64, key: &[u8]) -> Result<(u8, Vec<u8>)> {
    let value = get::<Cmap>(handle)?.get(key)?;
    value.map(stored).ok_or(Failure(CS_ERR_NOT_EXIST))
}

/// Calls `set`, which must refuse a value of more than 16 KiB itself. The original leaves that to
/// the daemon, whose error can be another one.
fn write(
    cmap: &Cmap,
    key: &[u8],
    kind: u8,
    value: &[u8],
    set: impl Fn() -> std::result::Result<(), Error>,
) -> Result {
    if value.len() <= VALUE_MAX {
        return Ok(set()?);
    }
    assert_matches!(set(), Err(Error::Argument(_)));
    Ok(cmap.try_set_bytes(key, kind, value)?)
}

macro_rules! numbers {
    ($($Variant:ident($number:ty): $get:ident, $set:ident;)*) => {
        /// A value as corosync stores it.
        fn stored(value: Value) -> (u8, Vec<u8>) {
            match value {
                $(Value::$Variant(number) => (value_type::$Variant, number.to_ne_bytes().into()),)*
                Value::Text(text) => (value_type::TEXT, (text + "\0").into()),
                Value::Binary(bytes) => (value_type::BINARY, bytes),
                Value::Other(kind, bytes) => (kind, bytes),
            }
        }

        export! {$(
            fn $get(handle: u64, key: *const c_char, target: *mut $number) {
                match get::<Cmap>(handle)?.get(bytes_of(key))? {
                    Some(Value::$Variant(number)) => store(target, number),
                    Some(_) => Err(Failure(CS_ERR_INVALID_PARAM)),
                    None => Err(Failure(CS_ERR_NOT_EXIST)),
                }
            }

            fn $set(handle: u64, key: *const c_char, number: $number) {
                Ok(get::<Cmap>(handle)?.set(bytes_of(key), number)?)
            }
        )*}
    };
}

numbers! {
    I8(i8): cmap_get_int8, cmap_set_int8;
    U8(u8): cmap_get_uint8, cmap_set_uint8;
    I16(i16): cmap_get_int16, cmap_set_int16;
    U16(u16): cmap_get_uint16, cmap_set_uint16;
    I32(i32): cmap_get_int32, cmap_set_int32;
    U32(u32): cmap_get_uint32, cmap_set_uint32;
    I64(i64): cmap_get_int64, cmap_set_int64;
    U64(u64): cmap_get_uint64, cmap_set_uint64;
    F32(f32): cmap_get_float, cmap_set_float;
    F64(f64): cmap_get_double, cmap_set_double;
}

export_common!(Cmap: cmap_dispatch, cmap_fd_get, cmap_finalize, cmap_context_get, cmap_context_set);

export! {
    fn cmap_initialize(handle: *mut u64) {
        store(handle, insert(Cmap::connect(&options())?, 0))
    }

    fn cmap_initialize_map(handle: *mut u64, map: u32) {
        let cmap = Cmap::connect(&options())?;
        cmap.select_map(Map(map))?;
        store(handle, insert(cmap, 0))
    }

    fn cmap_get(handle: u64, key: *const c_char, value: *mut u8, len: *mut usize, kind: *mut u32) {
        let (found_kind, bytes) = read(handle, bytes_of(key))?;
        if !value.is_null() {
            let room = unsafe { slice::from_raw_parts_mut(value, *len) };
            let room = room.get_mut(..bytes.len()).ok_or(Failure(CS_ERR_INVALID_PARAM))?;
            room.copy_from_slice(&bytes);
        }
        store(len, bytes.len())?;
        store(kind, found_kind.into())
    }

    fn cmap_get_string(handle: u64, key: *const c_char, target: *mut *mut c_char) {
        match get::<Cmap>(handle)?.get(bytes_of(key))? {
            Some(Value::Text(text)) => store(target, allocated(&text)),
            Some(_) => Err(Failure(CS_ERR_INVALID_PARAM)),
            None => Err(Failure(CS_ERR_NOT_EXIST)),
        }
    }

    fn cmap_set(handle: u64, key: *const c_char, value: *const u8, len: usize, kind: u32) {
        let cmap = get::<Cmap>(handle)?;
        let value = unsafe { slice::from_raw_parts(value, len) };
        let set = || cmap.set_bytes(bytes_of(key), kind as u8, value);
        write(&cmap, bytes_of(key), kind as u8, value, set)
    }

    fn cmap_set_string(handle: u64, key: *const c_char, text: *const c_char) {
        let cmap = get::<Cmap>(handle)?;
        let text = std::str::from_utf8(bytes_of(text)).expect("the tests' texts are UTF-8");
        let set = || cmap.set(bytes_of(key), text);
        write(&cmap, bytes_of(key), value_type::TEXT, text.as_bytes(), set)
    }

    fn cmap_delete(handle: u64, key: *const c_char) {
        Ok(get::<Cmap>(handle)?.delete(bytes_of(key))?)
    }

    fn cmap_inc(handle: u64, key: *const c_char) {
        Ok(get::<Cmap>(handle)?.adjust(bytes_of(key), 1)?)
    }

    fn cmap_dec(handle: u64, key: *const c_char) {
        Ok(get::<Cmap>(handle)?.adjust(bytes_of(key), -1)?)
    }

    fn cmap_iter_init(handle: u64, prefix: *const c_char, iteration: *mut u64) {
        let keys = get::<Cmap>(handle)?.keys(bytes_of(prefix))?;
        store(iteration, insert(Keys::new(keys.into_iter()), 0))
    }

    fn cmap_iter_next(
        handle: u64,
        iteration: u64,
        name: *mut [u8; 256],
        len: *mut usize,
        kind: *mut u32,
    ) {
        let key = get::<Keys>(iteration)?.borrow_mut().next();
        let key = key.ok_or(Failure(CS_ERR_NO_SECTIONS))?;
        let (found_kind, bytes) = read(handle, key.as_bytes())?;
        store(name, array_of(&key))?;
        store(len, bytes.len())?;
        store(kind, found_kind.into())
    }

    fn cmap_iter_finalize(_handle: u64, iteration: u64) {
        remove(iteration)
    }

    fn cmap_track_add(
        handle: u64,
        key: *const c_char,
        flags: u32,
        notify: Notify,
        user_data: usize,
        tracker: *mut u64,
    ) {
        let cookie = insert(Tracker { notify, user_data, number: Cell::new(0) }, 0);
        let number = get::<Cmap>(handle)?.track_add(bytes_of(key), TrackFlags(flags), cookie)?;
        get::<Tracker>(cookie)?.number.set(number);
        store(tracker, cookie)
    }

    fn cmap_track_delete(handle: u64, tracker: u64) {
        get::<Cmap>(handle)?.track_delete(get::<Tracker>(tracker)?.number.get())?;
        remove(tracker)
    }
}
