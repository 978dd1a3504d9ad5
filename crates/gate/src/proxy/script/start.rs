//! Reads ahead in the body of an answer.

use axum::body::{Body, BodyDataStream};
use bytes::Bytes;
use futures_util::{StreamExt as _, stream};

/// The first bytes of a body, and the rest of it.
pub struct Start {
    pub bytes: Vec<u8>,
    rest: Rest,
}

enum Rest {
    Coming(BodyDataStream),
    Failed(axum::Error),
    Ended,
}

impl Start {
    pub fn new(body: Body) -> Self {
        Self {
            bytes: Vec::new(),
            rest: Rest::Coming(body.into_data_stream()),
        }
    }

    /// Reads the next part, and returns whether there was one. Cancelling it loses nothing.
    pub async fn read_more(&mut self) -> bool {
        if let Rest::Coming(parts) = &mut self.rest {
            match parts.next().await {
                Some(Ok(part)) => self.bytes.extend_from_slice(&part),
                Some(Err(error)) => self.rest = Rest::Failed(error),
                None => self.rest = Rest::Ended,
            }
        }
        matches!(self.rest, Rest::Coming(_))
    }

    /// Whether the body has ended as it should.
    pub fn is_whole(&self) -> bool {
        matches!(self.rest, Rest::Ended)
    }

    /// Returns the body from its first byte on. It fails where the portal's body does.
    pub fn into_body(self) -> Body {
        let first = Ok(Bytes::from(self.bytes));
        match self.rest {
            Rest::Coming(parts) => Body::from_stream(stream::iter([first]).chain(parts)),
            Rest::Failed(error) => Body::from_stream(stream::iter([first, Err(error)])),
            Rest::Ended => Body::from_stream(stream::iter([first])),
        }
    }
}
