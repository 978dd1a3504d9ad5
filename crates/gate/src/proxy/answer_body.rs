//! The body of the portal's answer. Its reader drives the connection, and frees it at the end.

use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Instant;

use bytes::Bytes;
use http_body_util::BodyExt as _;
use hyper::body::{Body, Frame, Incoming, SizeHint};

use super::connection::{Connection, poll_now};
use super::login::{Login, Sender};
use super::pool::Pool;

/// Place of a connection after its answer.
pub enum Home {
    Shared(Arc<Pool>),
    Private(Login, Sender),
}

/// The body of the portal's answer.
pub struct AnswerBody {
    body: Incoming,
    connection: Option<Connection>,
    home: Home,
}

impl AnswerBody {
    pub fn new(body: Incoming, connection: Connection, home: Home) -> Self {
        let connection = Some(connection);
        Self {
            body,
            connection,
            home,
        }
    }
}

impl Body for AnswerBody {
    type Data = Bytes;
    type Error = hyper::Error;

    fn poll_frame(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
    ) -> Poll<Option<hyper::Result<Frame<Bytes>>>> {
        if let Poll::Ready(part) = poll_now(self.body.frame()) {
            return Poll::Ready(part);
        }
        if let Some(connection) = &mut self.connection {
            connection.drive(cx);
        }
        Pin::new(&mut self.body).poll_frame(cx)
    }

    fn is_end_stream(&self) -> bool {
        self.body.is_end_stream()
    }

    fn size_hint(&self) -> SizeHint {
        self.body.size_hint()
    }
}

impl Drop for AnswerBody {
    fn drop(&mut self) {
        let Some(mut connection) = self.connection.take_if(Connection::is_ready) else {
            return;
        };
        connection.note_used(Instant::now());
        match &self.home {
            Home::Shared(pool) => pool.put(connection),
            Home::Private(login, sender) => login.put(*sender, connection),
        }
    }
}
