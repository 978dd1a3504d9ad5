//! An open connection, as the HTTP/2 server reads and writes it.

use std::io;
use std::pin::Pin;
use std::task::{Context, Poll};

use api::net::Stream;
use tokio::io::{AsyncRead, AsyncWrite, ReadBuf};
use tonic::transport::server::Connected;

use super::greeting::{Greeted, PREFACE};
use super::places::Place;
use crate::access::Identity;

/// An open connection. It keeps its place until it is dropped.
pub(crate) struct Connection {
    stream: Box<dyn Stream>,
    identity: Identity,
    /// The part of the preface that the server has yet to read again.
    preface: &'static [u8],
    _place: Place,
}

impl Connection {
    pub(super) fn new(greeted: Greeted, place: Place) -> Self {
        Self {
            stream: greeted.stream,
            identity: greeted.identity,
            preface: PREFACE,
            _place: place,
        }
    }

    fn check(&self) -> io::Result<()> {
        match &self.identity.certificate {
            Some(certificate) if certificate.is_refused() => Err(io::Error::new(
                io::ErrorKind::ConnectionAborted,
                "the caller's certificate is no longer accepted",
            )),
            _ => Ok(()),
        }
    }
}

impl Connected for Connection {
    type ConnectInfo = Identity;

    fn connect_info(&self) -> Identity {
        self.identity.clone()
    }
}

impl AsyncRead for Connection {
    fn poll_read(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &mut ReadBuf<'_>,
    ) -> Poll<io::Result<()>> {
        self.check()?;
        if !self.preface.is_empty() {
            let (now, later) = self
                .preface
                .split_at(self.preface.len().min(buf.remaining()));
            buf.put_slice(now);
            self.preface = later;
            return Poll::Ready(Ok(()));
        }
        Pin::new(&mut self.stream).poll_read(cx, buf)
    }
}

impl AsyncWrite for Connection {
    fn poll_write(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        buf: &[u8],
    ) -> Poll<io::Result<usize>> {
        self.check()?;
        Pin::new(&mut self.stream).poll_write(cx, buf)
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.stream).poll_shutdown(cx)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        bufs: &[io::IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        self.check()?;
        Pin::new(&mut self.stream).poll_write_vectored(cx, bufs)
    }

    fn is_write_vectored(&self) -> bool {
        self.stream.is_write_vectored()
    }
}
