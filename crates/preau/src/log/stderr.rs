//! Writes to stderr without ever waiting for it. If its reader hangs or has ended, lines are
//! dropped and counted: a server matters more than its log.

use std::io::{self, Write};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use input::echo::in_order;
use monitoring::count_dropped_log_lines;

/// Most bytes that wait for the reader.
const MAX_BYTES: usize = 4 << 20;
/// How long a process that ends waits for the reader.
const FLUSH_WITHIN: Duration = Duration::from_secs(1);

static QUEUE: Mutex<Queue> = Mutex::new(Queue {
    text: Vec::new(),
    dropped: 0,
    is_writing: false,
});
static CHANGED: Condvar = Condvar::new();

struct Queue {
    text: Vec<u8>,
    /// Lines that were dropped, and that the log doesn't mention yet.
    dropped: u64,
    is_writing: bool,
}

/// Stderr, behind a queue. Each write is one line, and is dropped as a whole.
#[derive(Debug)]
pub struct QueuedStderr;

impl Write for QueuedStderr {
    fn write(&mut self, line: &[u8]) -> io::Result<usize> {
        let mut queue = lock();
        if queue.text.len() < MAX_BYTES {
            queue.text.extend_from_slice(line);
            CHANGED.notify_all();
        } else {
            queue.dropped += 1;
            count_dropped_log_lines(1);
        }
        Ok(line.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        let is_busy = |queue: &mut Queue| queue.is_writing || !queue.text.is_empty();
        drop(CHANGED.wait_timeout_while(lock(), FLUSH_WITHIN, is_busy));
        Ok(())
    }
}

/// Writes the queue to stderr, for as long as the process runs.
pub fn write_queue() {
    loop {
        let queue = CHANGED.wait_while(lock(), |queue| queue.text.is_empty());
        let mut queue = queue.unwrap_or_else(PoisonError::into_inner);
        let (text, dropped) = (
            std::mem::take(&mut queue.text),
            std::mem::take(&mut queue.dropped),
        );
        queue.is_writing = true;
        drop(queue);
        if io::stderr()
            .write_all(in_order(&String::from_utf8_lossy(&text)).as_bytes())
            .is_err()
        {
            count_dropped_log_lines(text.iter().filter(|byte| **byte == b'\n').count() as u64);
        } else if dropped > 0 {
            tracing::warn!(
                dropped,
                "the log's reader was too slow, so lines are missing here"
            );
        }
        lock().is_writing = false;
        CHANGED.notify_all();
    }
}

fn lock() -> MutexGuard<'static, Queue> {
    QUEUE.lock().unwrap_or_else(PoisonError::into_inner)
}
