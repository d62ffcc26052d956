//! Mapped files that may be truncated, or lose a sector, while they are read.
//!
//! Linux answers such a read with `SIGBUS`, which would end the node without a word. The handler here maps zeros over the
//! page instead. So the read goes on, and the reader's checksums fail as for any other damage.

use bytes::Bytes;
use memmap2::Mmap;
use std::collections::BTreeMap;
use std::ffi::{c_int, c_void};
use std::fs::File;
use std::io;
use std::path::Path;
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};

/// The first address of each mapping, and the one after its last. The handler may lock this, since no thread reads a
/// mapping while it has the lock.
static MAPPINGS: Mutex<BTreeMap<usize, usize>> = Mutex::new(BTreeMap::new());

/// The lock is that of `std`, which allocates nothing, since a signal handler takes it.
fn mappings() -> MutexGuard<'static, BTreeMap<usize, usize>> {
    MAPPINGS.lock().unwrap_or_else(PoisonError::into_inner)
}
/// Set when the handler is installed.
static PAGE_BYTES: OnceLock<usize> = OnceLock::new();

/// Maps a file. The caller must verify what it reads.
pub(crate) fn map(path: &Path) -> io::Result<Bytes> {
    PAGE_BYTES.get_or_init(install_handler);
    let file = File::open(path)?;
    // SAFETY: Synod never changes these files. If something else does, readers have bounds checks and checksums.
    let mapping = unsafe { Mmap::map(&file) }?;
    let addresses = mapping.as_ptr_range();
    mappings().insert(addresses.start.addr(), addresses.end.addr());
    Ok(Bytes::from_owner(Mapping(mapping)))
}

struct Mapping(Mmap);

impl AsRef<[u8]> for Mapping {
    fn as_ref(&self) -> &[u8] {
        &self.0
    }
}

impl Drop for Mapping {
    fn drop(&mut self) {
        mappings().remove(&self.0.as_ptr().addr());
    }
}

/// Returns the size of a page.
fn install_handler() -> usize {
    // SAFETY: zeros are a valid action, and the handler has the signature that `SA_SIGINFO` requires.
    unsafe {
        let mut action: libc::sigaction = std::mem::zeroed();
        action.sa_sigaction = on_bus_error as *const () as usize;
        action.sa_flags = libc::SA_SIGINFO;
        libc::sigaction(libc::SIGBUS, &raw const action, std::ptr::null_mut());
        libc::sysconf(libc::_SC_PAGESIZE) as usize
    }
}

extern "C" fn on_bus_error(signal: c_int, info: *mut libc::siginfo_t, _: *mut c_void) {
    // SAFETY: the kernel passes valid information. A positive code means a fault, which has an address.
    let fault = unsafe { ((*info).si_code > 0).then(|| (*info).si_addr()) };
    if !fault.is_some_and(replace_page) {
        // SAFETY: these calls take numbers only. They end the process, as the signal would without this handler.
        unsafe {
            libc::signal(signal, libc::SIG_DFL);
            libc::raise(signal);
        }
    }
}

/// Maps zeros over the page of an address. Returns false if the address is in none of the mappings.
fn replace_page(fault: *mut c_void) -> bool {
    let end = mappings().range(..=fault.addr()).next_back().map(|(_, end)| *end);
    let is_mapped = end.is_some_and(|end| fault.addr() < end);
    let Some(&bytes) = PAGE_BYTES.get().filter(|_| is_mapped) else { return false };
    let page = fault.map_addr(|address| address / bytes * bytes);
    let flags = libc::MAP_PRIVATE | libc::MAP_ANONYMOUS | libc::MAP_FIXED;
    // SAFETY: the page belongs to a mapping that the interrupted thread is reading, so nothing else can be there.
    unsafe { libc::mmap(page, bytes, libc::PROT_READ, flags, -1, 0) != libc::MAP_FAILED }
}
