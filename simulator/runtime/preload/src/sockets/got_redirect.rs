//! Makes libraries that are already loaded call another `connect`, by patching their global offset
//! tables (GOTs).
//!
//! Programs reach a simulated node because the preload library intercepts their `connect`. A test's
//! own process starts without the preload library, so corosync's client libraries in that process
//! would connect to the machine's real corosync.
//!
//! A library calls `connect` through a *slot* in its GOT, in which the dynamic linker stores the
//! function's address. This module finds the slots through the library's relocation tables, and
//! overwrites them with the address of another function.
//!
//! libquorate and the Python package load the preload library with `dlopen`, and then call
//! [`quorate_redirect_connect`].

use std::ffi::{CStr, c_char, c_int, c_void};
use std::fs::File;
use std::io;
use std::os::unix::fs::FileExt as _;

use libc::{Elf64_Sym, dl_phdr_info};

/// The tags of the entries in an ELF dynamic section, from elf(5). `DT_JMPREL` and `DT_RELA` give
/// the addresses of the two relocation tables, and `DT_PLTRELSZ` and `DT_RELASZ` their sizes in
/// bytes. `DT_SYMTAB` and `DT_STRTAB` give the addresses of the symbols and of their names.
const DT_PLTRELSZ: u64 = 2;
const DT_STRTAB: u64 = 5;
const DT_SYMTAB: u64 = 6;
const DT_RELA: u64 = 7;
const DT_RELASZ: u64 = 8;
const DT_JMPREL: u64 = 23;

/// An `Elf64_Dyn`, an entry of the dynamic section: a tag and its value.
type DynamicEntry = [u64; 2];

/// An `Elf64_Rela`: the offset of the slot to fill, a word whose upper half is the index of the
/// symbol, and an addend.
type Relocation = [u64; 3];

/// The arguments and results of one walk over the process's loaded ELF objects, which
/// `dl_iterate_phdr` passes to its callback.
struct Walk<'a> {
    /// Only the objects whose file names begin with this prefix are patched.
    prefix: &'a [u8],
    /// The address of the function that replaces `connect`.
    connect: u64,
    /// The number of objects with a matching name that do not import `connect`.
    objects_without_slot: c_int,
    result: io::Result<()>,
}

/// Makes each loaded ELF object whose file name begins with `prefix` call the function at the
/// address `connect` in place of connect(2). Returns how many of these objects do not import
/// `connect` at all, or a negated `errno` if `/proc/self/mem` cannot be written.
///
/// # Safety
///
/// `prefix` must be a NUL-terminated string, and `connect` must be the address of this library's
/// `connect`.
#[unsafe(no_mangle)]
unsafe extern "C" fn quorate_redirect_connect(prefix: *const c_char, connect: u64) -> c_int {
    // `dl_iterate_phdr` calls this for each loaded object, and stops if the result is not 0.
    unsafe extern "C" fn visit(object: *mut dl_phdr_info, _: usize, walk: *mut c_void) -> c_int {
        // SAFETY: `dl_iterate_phdr` passes a valid description of a loaded object, and the pointer
        // to the `Walk` below, which nothing else uses during the call.
        unsafe {
            let walk = &mut *walk.cast::<Walk<'_>>();
            walk.result = walk.patch(&*object);
            walk.result.is_err().into()
        }
    }
    let mut walk = Walk {
        // SAFETY: the caller passes a NUL-terminated string.
        prefix: unsafe { CStr::from_ptr(prefix) }.to_bytes(),
        connect,
        objects_without_slot: 0,
        result: Ok(()),
    };
    // SAFETY: `visit` expects a pointer to a `Walk`, and `walk` outlives the call.
    unsafe { libc::dl_iterate_phdr(Some(visit), (&raw mut walk).cast()) };
    match walk.result {
        Ok(()) => walk.objects_without_slot,
        Err(error) => -error.raw_os_error().unwrap_or(libc::EIO),
    }
}

impl Walk<'_> {
    /// Overwrites the object's slots for `connect` with `self.connect`, if its file name begins
    /// with `self.prefix`.
    ///
    /// # Safety
    ///
    /// `object` must describe an ELF object that stays loaded during the call.
    unsafe fn patch(&mut self, object: &dl_phdr_info) -> io::Result<()> {
        // SAFETY: the `dlpi_name` of a loaded object is a C string. It is empty for the program
        // itself.
        let path = unsafe { CStr::from_ptr(object.dlpi_name) }.to_bytes();
        let name = path.rsplit(|byte| *byte == b'/').next().unwrap_or(path);
        if !name.starts_with(self.prefix) {
            return Ok(());
        }
        // SAFETY: the caller keeps the object loaded, and the iterator is used only in this
        // function.
        let slots = unsafe { connect_slots(object) };
        let mut slots = slots.into_iter().flatten().peekable();
        self.objects_without_slot += c_int::from(slots.peek().is_none());
        for slot in slots {
            // SAFETY: the slot is an aligned address in the loaded object, to which the dynamic
            // linker applies a relocation.
            if unsafe { slot.read_volatile() } != self.connect {
                // RELRO may have made the GOT read-only. A write through a pointer would then
                // crash, but a write to /proc/self/mem ignores the page's protection.
                let memory = File::options().write(true).open("/proc/self/mem")?;
                memory.write_all_at(&self.connect.to_ne_bytes(), slot as u64)?;
            }
        }
        Ok(())
    }
}

/// Returns the addresses of the GOT slots in which the dynamic linker stores the address of
/// `connect` for an object. Returns `None` if the object has no dynamic symbols.
///
/// # Safety
///
/// `object` must describe an ELF object that stays loaded while the iterator is in use.
unsafe fn connect_slots(object: &dl_phdr_info) -> Option<impl Iterator<Item = *const u64>> {
    let base = object.dlpi_addr;
    // SAFETY: the program headers, the dynamic section and its tables are mapped while the object
    // is loaded. The indexes and offsets in them are valid, because the dynamic linker has used the
    // same entries.
    unsafe {
        let headers = std::slice::from_raw_parts(object.dlpi_phdr, object.dlpi_phnum.into());
        let dynamic = headers.iter().find(|it| it.p_type == libc::PT_DYNAMIC)?;
        let first = (base + dynamic.p_vaddr) as *const DynamicEntry;
        let entries = (0..).map(|at| *first.add(at));
        // The tag 0 (`DT_NULL`) ends the dynamic section.
        let entries = entries.take_while(|[tag, _]| *tag != 0);
        let value = |tag| Some(entries.clone().find(|entry| entry[0] == tag)?[1]);
        // The dynamic linker usually adds the object's base to these addresses. On some CPUs it
        // leaves them as they are in the file, and so below the base.
        let address = |tag| value(tag).map(|at| if at < base { base + at } else { at });
        let symbols = address(DT_SYMTAB)?;
        let names = address(DT_STRTAB)?;
        let table = |(start, size)| {
            let count = value(size)? as usize / size_of::<Relocation>();
            let start = address(start)? as *const Relocation;
            (count > 0).then(|| std::slice::from_raw_parts(start, count))
        };
        // A call through the PLT has its relocation in the first table. A call or a function
        // pointer that bypasses the PLT has it in the second.
        let tables = [(DT_JMPREL, DT_PLTRELSZ), (DT_RELA, DT_RELASZ)];
        let relocations = tables.map(table).into_iter().flatten().flatten();
        let is_connect = move |[_, info, _]: &&Relocation| {
            let symbol = &*(symbols as *const Elf64_Sym).add((info >> 32) as usize);
            CStr::from_ptr((names + u64::from(symbol.st_name)) as *const c_char) == c"connect"
        };
        let found = relocations.filter(is_connect);
        Some(found.map(move |[at, ..]| (base + at) as *const u64))
    }
}
