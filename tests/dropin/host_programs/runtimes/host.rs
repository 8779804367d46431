//! Rust: a panic of the program's own standard library passes through the library's frames.

use std::ffi::c_void;
use std::panic::catch_unwind;

type Notify = unsafe extern "C-unwind" fn(u64, u64, u32, u32, *const c_void);

#[repr(C)]
struct Callbacks {
    quorum: Option<Notify>,
    expected_votes: Option<Notify>,
    nodelist: Option<Notify>,
}

#[link(name = "votequorum")]
unsafe extern "C-unwind" {
    fn votequorum_initialize(handle: *mut u64, callbacks: *const Callbacks) -> i32;
    fn votequorum_trackstart(handle: u64, context: u64, flags: u32) -> i32;
    fn votequorum_dispatch(handle: u64, types: u32) -> i32;
    fn votequorum_finalize(handle: u64) -> i32;
}

const CS_OK: i32 = 1;
const CS_TRACK_CURRENT: u32 = 1;
const CS_DISPATCH_ALL: u32 = 2;

unsafe extern "C-unwind" fn panics(_: u64, _: u64, _: u32, _: u32, _: *const c_void) {
    panic!("in a callback");
}

fn check(holds: bool, what: &str) {
    println!("{} {what}", if holds { "ok" } else { "not ok" });
}

fn main() {
    let maps = std::fs::read_to_string("/proc/self/maps").unwrap();
    let line = maps.lines().find(|line| line.contains("libvotequorum")).unwrap();
    eprintln!("library: {}", &line[line.find('/').unwrap()..]);
    let callbacks = Callbacks {
        quorum: Some(panics),
        expected_votes: None,
        nodelist: None,
    };
    let mut handle = 0;
    // SAFETY: the types are those of votequorum.h.
    let (track, dispatch) = unsafe {
        assert_eq!(votequorum_initialize(&mut handle, &callbacks), CS_OK);
        (
            votequorum_trackstart(handle, 0, CS_TRACK_CURRENT),
            catch_unwind(|| votequorum_dispatch(handle, CS_DISPATCH_ALL)),
        )
    };
    check(track == CS_OK && dispatch.is_err(), "panic in a callback passes through dispatch");
    // SAFETY: as above.
    let after = unsafe {
        [
            votequorum_trackstart(handle, 0, 2),
            votequorum_finalize(handle),
        ]
    };
    check(after == [CS_OK; 2], "call and close afterwards");
}
