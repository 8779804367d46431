//! Counts the messages of a CPG group, with threads and a helper process. Correct under every
//! schedule. Build it with `rustc --edition 2021 -O service.rs`.
//!
//! A timer queues jobs. Workers send a numbered message and wait until the dispatcher has received
//! it, or run a helper that writes a snapshot. A violation prints a line and aborts.

use std::collections::{BTreeMap, VecDeque};
use std::ffi::c_void;
use std::process::{self, Command};
use std::sync::{mpsc, Condvar, Mutex};
use std::time::Duration;
use std::{env, panic, thread};

const CS_OK: i32 = 1;
const CS_ERR_TRY_AGAIN: i32 = 6;
const CS_DISPATCH_BLOCKING: i32 = 3;
const CPG_TYPE_AGREED: i32 = 2;
const SIGTERM: i32 = 15;
const TICK: Duration = Duration::from_secs(1);

type Opaque = *const c_void;

#[repr(C)]
struct Callbacks(
    extern "C" fn(u64, Opaque, u32, u32, *const u64, usize),
    extern "C" fn(u64, Opaque, Opaque, usize, Opaque, usize, Opaque, usize),
);

#[repr(C)]
struct Name(u32, [u8; 128]);

#[repr(C)]
struct Iovec(*const u64, usize);

#[link(name = "cpg")]
extern "C" {
    fn cpg_initialize(handle: &mut u64, callbacks: &Callbacks) -> i32;
    fn cpg_finalize(handle: u64) -> i32;
    fn cpg_local_get(handle: u64, node: &mut u32) -> i32;
    fn cpg_join(handle: u64, group: &Name) -> i32;
    fn cpg_dispatch(handle: u64, how: i32) -> i32;
    fn cpg_mcast_joined(handle: u64, guarantee: i32, parts: &Iovec, count: u32) -> i32;
}

extern "C" {
    fn signal(number: i32, handler: extern "C" fn(i32)) -> usize;
    fn _exit(status: i32) -> !;
}

struct State {
    node: u32,
    members: usize,
    total: u64,
    last_received: u64,
    waiters: BTreeMap<u64, mpsc::Sender<()>>,
}

/// The handle and the number of the last message. Serializes sends, and is locked before `STATE`.
static CONNECTION: Mutex<(Option<u64>, u64)> = Mutex::new((None, 0));
static STATE: Mutex<State> = Mutex::new(State {
    node: 0,
    members: 0,
    total: 0,
    last_received: 0,
    waiters: BTreeMap::new(),
});
static JOBS: Mutex<VecDeque<fn(usize)>> = Mutex::new(VecDeque::new());
static JOB_QUEUED: Condvar = Condvar::new();

extern "C" fn on_message(_: u64, _: Opaque, node: u32, pid: u32, data: *const u64, size: usize) {
    assert_eq!(size, 8, "a message is damaged");
    // SAFETY: libcpg passes `size` readable bytes.
    let number = unsafe { data.read_unaligned() };
    let mut state = STATE.lock().unwrap();
    state.total += 1;
    if (node, pid) == (state.node, process::id()) {
        assert!(number > state.last_received, "messages are out of order");
        state.last_received = number;
        if let Some(waiter) = state.waiters.get(&number) {
            waiter.send(()).expect("a registered waiter is gone");
        }
    }
}

#[rustfmt::skip]
extern "C" fn on_group(
    _: u64, _: Opaque, _: Opaque, count: usize, _: Opaque, _: usize, _: Opaque, _: usize,
) {
    STATE.lock().unwrap().members = count;
    println!("dispatcher: {count} members");
}

/// Without `cpg_finalize`, which would wait for a frozen corosync.
extern "C" fn on_sigterm(_: i32) {
    // SAFETY: a signal handler may call `_exit`.
    unsafe { _exit(0) }
}

fn retry(mut call: impl FnMut() -> i32) -> bool {
    loop {
        match call() {
            CS_ERR_TRY_AGAIN => thread::sleep(TICK / 2),
            result => return result == CS_OK,
        }
    }
}

fn run_dispatcher() {
    let mut group = Name(5, [0; 128]);
    group.1[..5].copy_from_slice(b"races");
    loop {
        let (mut handle, mut node) = (0, 0);
        // SAFETY: the types are those of cpg.h, and no worker has the handle when it is finalized.
        unsafe {
            if cpg_initialize(&mut handle, &Callbacks(on_message, on_group)) == CS_OK {
                if retry(|| cpg_local_get(handle, &mut node)) && retry(|| cpg_join(handle, &group))
                {
                    STATE.lock().unwrap().node = node;
                    CONNECTION.lock().unwrap().0 = Some(handle);
                    cpg_dispatch(handle, CS_DISPATCH_BLOCKING);
                    CONNECTION.lock().unwrap().0 = None;
                    println!("dispatcher: has lost corosync");
                }
                cpg_finalize(handle);
            }
        }
        thread::sleep(TICK);
    }
}

fn queue(job: fn(usize)) {
    JOBS.lock().unwrap().push_back(job);
    JOB_QUEUED.notify_one();
}

fn update(worker: usize) {
    let (waiter, answer) = mpsc::channel();
    let mut connection = CONNECTION.lock().unwrap();
    let Some(handle) = connection.0 else { return };
    connection.1 += 1;
    let number = connection.1;
    STATE.lock().unwrap().waiters.insert(number, waiter);
    // SAFETY: the mutex keeps the handle open, and the part has the size of `number`.
    let sent =
        retry(|| unsafe { cpg_mcast_joined(handle, CPG_TYPE_AGREED, &Iovec(&number, 8), 1) });
    drop(connection);
    let answered = sent && answer.recv_timeout(3 * TICK).is_ok();
    STATE.lock().unwrap().waiters.remove(&number);
    if answered && number % 8 == 0 {
        println!("worker {worker}: message {number} is back");
        queue(snapshot);
    }
}

fn snapshot(worker: usize) {
    let [directory, node] =
        ["QUORATE_SHARED_DIR", "QUORATE_NODE"].map(|key| env::var(key).unwrap());
    let state = STATE.lock().unwrap();
    let (members, total) = (state.members, state.total);
    drop(state);
    let helper = Command::new("sh")
        .args(["-c", r#"echo "$1" > "$0" && echo written"#])
        .arg(format!("{directory}/snapshot.{node}"))
        .arg(format!("members {members}\nsum {total}"))
        .output()
        .expect("cannot run the helper");
    if helper.status.success() {
        assert_eq!(helper.stdout, b"written\n", "the helper's report is lost");
        println!("worker {worker}: snapshot with sum {total}");
    }
}

fn run_worker(worker: usize) {
    loop {
        let jobs = JOB_QUEUED.wait_while(JOBS.lock().unwrap(), |jobs| jobs.is_empty());
        let job = jobs.unwrap().pop_front().expect("the queue is empty");
        job(worker);
    }
}

fn main() {
    panic::set_hook(Box::new(|failure| {
        println!("violation: {failure}");
        process::abort();
    }));
    // SAFETY: the handler only exits.
    unsafe { signal(SIGTERM, on_sigterm) };
    thread::spawn(run_dispatcher);
    for worker in 0..2 {
        thread::spawn(move || run_worker(worker));
    }
    for tick in 1_u64.. {
        thread::sleep(TICK);
        if JOBS.lock().unwrap().is_empty() {
            queue(update);
            queue(update);
        }
        if tick % 10 == 0 {
            println!("timer: tick {tick}");
        }
    }
}
