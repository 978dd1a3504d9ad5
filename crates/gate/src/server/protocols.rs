//! The settings of TCP and HTTP towards users.
//!
//! A browser repeats a request, even a form, if its connection ends before the answer begins. No
//! ordinary client may therefore reach a limit at which a library hangs up.
//!
//! These defaults stay on purpose:
//!
//! | default | why |
//! | --- | --- |
//! | 1,024 protocol errors end a connection | only a broken or hostile client makes that many |
//! | so do tiny frames that fill half of its window | the same |
//! | frames of 16 KiB, and a header table of 4 KiB | a frame fits one TLS record |
//! | fixed windows | adaptive ones need pings, and make the connection's equal a stream's |
//! | no WebSockets over HTTP/2 | browsers open a connection of HTTP/1.1 for them |
//! | an invalid request header gets 400 | the portal might read it differently |

use std::time::Duration;

use hyper::server::conn::{http1, http2};
use hyper_util::rt::{TokioExecutor, TokioTimer};
use hyper_util::server::conn::auto;
use socket2::{SockRef, TcpKeepalive};
use tokio::net::TcpStream;

use super::{MAX_HEADERS, ServerLimits};

/// Requests that a browser may have in progress on one connection of HTTP/2.
const MAX_STREAMS: u32 = 128;
/// Requests that a client may cancel before the gate has read them. h2's own limit is 20, and a
/// browser that leaves a page cancels all of its pictures.
pub const MAX_CANCELLED: usize = 2_048;
/// Bytes of one upload that may wait at the gate: enough for 10 Mbit/s from overseas.
const STREAM_WINDOW: u32 = 256 << 10;
/// Uploads that wait for the portal must leave room for the browser's other forms.
const CONNECTION_WINDOW: u32 = 32 * STREAM_WINDOW;
/// Bytes of an answer that wait in h2 or in the kernel. Later answers can't overtake the kernel's.
const UNSENT_BYTES: u32 = 256 << 10;
/// Silence after which TCP looks for a dead client. A ping would wait behind a slow download.
const KEEPALIVE: Duration = Duration::from_secs(60);

/// Sets the options of a new connection. If one fails, answers or timeouts only take longer.
pub fn tune(stream: &TcpStream, may_be_http2: bool) {
    let socket = SockRef::from(stream);
    let _ = stream.set_nodelay(true);
    if may_be_http2 {
        let _ = socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE));
        #[cfg(target_os = "linux")]
        let _ = socket.set_tcp_notsent_lowat(UNSENT_BYTES);
    }
}

pub fn http1(limits: &ServerLimits) -> http1::Builder {
    let mut http = http1::Builder::new();
    http.timer(TokioTimer::new())
        // Copying a small answer costs less than `writev`.
        .writev(false)
        .header_read_timeout(limits.header_timeout)
        .max_buf_size(limits.header_bytes.max(8 << 10))
        .max_header_size(limits.header_bytes)
        .max_headers(MAX_HEADERS);
    http
}

pub fn http2(limits: &ServerLimits) -> http2::Builder<TokioExecutor> {
    let mut http = http2::Builder::new(TokioExecutor::new());
    http.max_header_list_size(header_list_size(limits))
        .max_concurrent_streams(MAX_STREAMS)
        .max_pending_accept_reset_streams(MAX_CANCELLED)
        .initial_stream_window_size(STREAM_WINDOW)
        .initial_connection_window_size(CONNECTION_WINDOW)
        .max_send_buf_size(UNSENT_BYTES as usize);
    http
}

/// Speaks either version. The messages are small, so pings get through and the windows suffice.
pub fn grpc(limits: &ServerLimits) -> auto::Builder<TokioExecutor> {
    let mut http = auto::Builder::new(TokioExecutor::new());
    http.http1()
        .timer(TokioTimer::new())
        .writev(false)
        .header_read_timeout(limits.header_timeout)
        .max_buf_size(limits.header_bytes.max(8 << 10));
    http.http2()
        .timer(TokioTimer::new())
        .keep_alive_interval(limits.stall_timeout)
        .max_pending_accept_reset_streams(MAX_CANCELLED)
        .max_header_list_size(header_list_size(limits));
    http
}

fn header_list_size(limits: &ServerLimits) -> u32 {
    u32::try_from(limits.header_bytes).unwrap_or(u32::MAX)
}
