//! Frames of HTTP/2 (RFC 9113, section 6), for clients that no library would be.

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _};

/// The kind of frame that carries a body.
pub const DATA: u8 = 0;
const HEADERS: u8 = 1;
const RESET: u8 = 3;
/// The kind that changes the connection's settings.
pub const SETTINGS: u8 = 4;
const GO_AWAY: u8 = 7;
/// The kind that lets the other end send more.
pub const WINDOW_UPDATE: u8 = 8;
/// The flags of a request without a body.
const WHOLE: u8 = 5;

/// Writes a frame.
pub fn frame(kind: u8, flags: u8, stream: u32, payload: &[u8]) -> Vec<u8> {
    let length = (payload.len() as u32).to_be_bytes();
    [&length[1..], &[kind, flags], &stream.to_be_bytes(), payload].concat()
}

/// A POST to `https://a`, in HPACK.
pub fn post(stream: u32, path: &str) -> Vec<u8> {
    let fields = [0x83, 0x87, 1, 1, b'a', 4, path.len() as u8];
    frame(HEADERS, WHOLE, stream, &[&fields, path.as_bytes()].concat())
}

/// Returns the kind and the stream of the next frame.
pub async fn next_frame(stream: &mut (impl AsyncRead + Unpin)) -> (u8, u32) {
    let (start, _flags) = (stream.read_u32().await.unwrap(), stream.read_u8().await);
    let id = stream.read_u32().await.unwrap();
    stream
        .read_exact(&mut vec![0; start as usize >> 8])
        .await
        .unwrap();
    assert_ne!(start as u8, GO_AWAY);
    (start as u8, id)
}

/// A POST, and then 299 that their client cancels.
pub fn post_before_cancelled(path: &str) -> Vec<Vec<u8>> {
    let mut frames = vec![post(1, path)];
    for stream in (3..600).step_by(2) {
        frames.extend([post(stream, "/"), frame(RESET, 0, stream, &[0, 0, 0, 8])]);
    }
    frames
}

/// Sends frames in one write, as a client that answers no ping. Returns at the first answer.
pub async fn send_frames(stream: &mut (impl AsyncRead + AsyncWrite + Unpin), frames: &[Vec<u8>]) {
    let preface = b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n".to_vec();
    let bytes = [preface, frame(SETTINGS, 0, 0, &[]), frames.concat()].concat();
    stream.write_all(&bytes).await.unwrap();
    while next_frame(stream).await != (HEADERS, 1) {}
}
