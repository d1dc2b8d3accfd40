//! Counts the heap of each simulated process. A block belongs to the process that allocated it, whoever frees it.

use skald_node::Allocator;
use std::alloc::{GlobalAlloc, Layout};
use std::cell::Cell;
use std::future::poll_fn;
use std::pin::pin;

/// The number of a process.
#[derive(Clone, Copy)]
pub struct Heap(pub u8);

struct Usage {
    bytes: Cell<isize>,
    peak: Cell<isize>,
}

// All processes run in one thread.
thread_local! {
    static CURRENT: Cell<Heap> = const { Cell::new(Heap::OUTSIDE) };
    static USAGE: [Usage; 256] = const { [const { Usage { bytes: Cell::new(0), peak: Cell::new(0) } }; 256] };
}

impl Heap {
    /// The bucket, the clients and the program itself.
    pub const OUTSIDE: Heap = Heap(0);

    /// Does `work` in this process.
    pub async fn run<T>(self, work: impl Future<Output = T>) -> T {
        let mut work = pin!(work);
        poll_fn(|context| {
            let outer = CURRENT.replace(self);
            let polled = work.as_mut().poll(context);
            CURRENT.set(outer);
            polled
        })
        .await
    }

    /// The most that it has held since the last call.
    pub fn take_peak_mib(self) -> f64 {
        self.with_usage(|usage| usage.peak.replace(usage.bytes.get())) as f64 / f64::from(1 << 20)
    }

    pub fn held_mib(self) -> f64 {
        self.with_usage(|usage| usage.bytes.get()) as f64 / f64::from(1 << 20)
    }

    fn add(self, bytes: isize) {
        self.with_usage(|usage| {
            usage.bytes.set(usage.bytes.get() + bytes);
            usage.peak.set(usage.peak.get().max(usage.bytes.get()));
        });
    }

    fn with_usage<T>(self, visit: impl FnOnce(&Usage) -> T) -> T {
        USAGE.with(|all| visit(&all[usize::from(self.0)]))
    }
}

/// Notes the owner of a block in a byte behind it.
struct Counting;

#[global_allocator]
static ALLOCATOR: Counting = Counting;

#[allow(unsafe_code, reason = "an allocator cannot be written without it")]
// SAFETY: a block is allocated and freed with the same layout, one byte longer than the caller's. Only that byte is touched here.
unsafe impl GlobalAlloc for Counting {
    unsafe fn alloc(&self, layout: Layout) -> *mut u8 {
        let Ok(longer) = Layout::from_size_align(layout.size() + 1, layout.align()) else { return std::ptr::null_mut() };
        let block = unsafe { Allocator.alloc(longer) };
        if !block.is_null() {
            let owner = CURRENT.get();
            unsafe { block.add(layout.size()).write(owner.0) };
            owner.add(layout.size() as isize);
        }
        block
    }

    unsafe fn dealloc(&self, block: *mut u8, layout: Layout) {
        let owner = Heap(unsafe { block.add(layout.size()).read() });
        owner.add(-(layout.size() as isize));
        unsafe { Allocator.dealloc(block, Layout::from_size_align_unchecked(layout.size() + 1, layout.align())) }
    }
}
