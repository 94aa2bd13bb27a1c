//! Returns the unused part of a thread's heap to the kernel.
//!
//! mimalloc keeps empty pages for each thread and size class. A page whose blocks another thread has freed stays resident
//! until its owner allocates that size again. Tokio's threads take turns as workers, so over hours each of them would keep
//! the pages of every burst and of every role that it has served.

use std::cell::Cell;
use std::time::{Duration, Instant};

/// A busy thread needs many of the released pages again, and then pays a page fault for each.
const RELEASE_INTERVAL: Duration = Duration::from_secs(2);

thread_local! {
    static NEXT_RELEASE: Cell<Option<Instant>> = const { Cell::new(None) };
}

/// Releases the calling thread's empty pages, unless it has done so recently.
pub fn release_if_due() {
    let now = Instant::now();
    if NEXT_RELEASE.get().is_some_and(|next| now < next) {
        return;
    }

    NEXT_RELEASE.set(Some(now + RELEASE_INTERVAL));
    release();
}

#[allow(unsafe_code)]
fn release() {
    // SAFETY: any thread may call it at any time outside the allocator, and it touches no block that is in use.
    unsafe { libmimalloc_sys::mi_collect(true) }
}

#[cfg(test)]
#[allow(unsafe_code)]
mod tests {
    use std::ffi::c_void;

    use super::*;

    /// Of a size that shares its page with other blocks, and aligned to any kernel's page.
    const BLOCK_BYTES: usize = 64 << 10;

    /// Fills a block on this thread, frees it on another, and returns its address.
    fn leave_free_block() -> usize {
        // SAFETY: the block is written within its size, and freed once.
        unsafe {
            let block = libmimalloc_sys::mi_malloc_aligned(BLOCK_BYTES, BLOCK_BYTES);
            assert!(!block.is_null());
            block.write_bytes(1, BLOCK_BYTES);

            let address = block as usize;
            std::thread::spawn(move || libmimalloc_sys::mi_free(address as *mut c_void)).join().unwrap();
            address
        }
    }

    fn is_resident(address: usize) -> bool {
        let mut state = 0;
        // SAFETY: the range is within one page, so the kernel writes one byte.
        assert_eq!(unsafe { libc::mincore(address as *mut c_void, 1, &mut state) }, 0);
        state & 1 == 1
    }

    #[test]
    fn a_block_that_another_thread_has_freed_is_released_when_that_is_due() {
        let address = leave_free_block();
        NEXT_RELEASE.set(Some(Instant::now() + Duration::from_secs(3600)));
        release_if_due();
        assert!(is_resident(address));

        NEXT_RELEASE.set(Some(Instant::now()));
        release_if_due();
        assert!(!is_resident(address));
    }
}
