//! Unary calls, with one copy of tonic's client for all of them.
//!
//! A generated client compiles about 20 kB for each method, in each crate that calls it. Here only
//! the encoding depends on the message, and this crate compiles that once.

use bytes::{Buf as _, BufMut as _, Bytes};
use futures_util::future::BoxFuture;
use tonic::codec::{BufferSettings, Codec, DecodeBuf, Decoder, EncodeBuf, Encoder};
use tonic::codegen::http::uri::PathAndQuery;
use tonic::{Request, Response, Status};

use crate::codec::settings;
use crate::connect::Connection;

/// Most bytes of an answer. A pool with all its regions is far above gRPC's default of 4 MiB.
pub const MAX_ANSWER_BYTES: usize = 64 << 20;

/// Most bytes of a request that changes the budget. A node may have a lower limit.
pub const MAX_REQUEST_BYTES: usize = 2 << 20;

/// The request of a unary method. The build script implements this for each of them.
pub trait Unary {
    /// The method's response.
    type Answer;
    /// The method's path, such as `/preau.v1.LeaseService/Renew`.
    const PATH: &'static str;

    /// Encodes the request.
    fn to_bytes(&self) -> Bytes;

    /// Decodes the response.
    fn answer(bytes: Bytes) -> Result<Self::Answer, Status>;
}

/// Makes one attempt on one connection.
pub async fn call<M: Unary>(
    connection: Connection,
    request: Request<M>,
) -> Result<Response<M::Answer>, Status> {
    let answer = send(connection, M::PATH, request.map(|it| it.to_bytes())).await?;
    let (metadata, bytes, extensions) = answer.into_parts();
    Ok(Response::from_parts(
        metadata,
        M::answer(bytes)?,
        extensions,
    ))
}

/// Like [`call`], for encoded messages. It is no `async fn`, which each caller would compile again.
pub fn send(
    connection: Connection,
    path: &'static str,
    request: Request<Bytes>,
) -> BoxFuture<'static, Result<Response<Bytes>, Status>> {
    Box::pin(async move {
        let client = tonic::client::Grpc::new(connection);
        let mut client = client.max_decoding_message_size(MAX_ANSWER_BYTES);
        let ready = client.ready().await;
        ready.map_err(|why| Status::unknown(format!("Service was not ready: {why}")))?;
        let path = PathAndQuery::from_static(path);
        client.unary(request, path, Raw).await
    })
}

/// Codec that passes encoded messages through.
struct Raw;

impl Codec for Raw {
    type Encode = Bytes;
    type Decode = Bytes;
    type Encoder = Self;
    type Decoder = Self;

    fn encoder(&mut self) -> Self {
        Self
    }

    fn decoder(&mut self) -> Self {
        Self
    }
}

impl Encoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn encode(&mut self, message: Bytes, to: &mut EncodeBuf<'_>) -> Result<(), Status> {
        to.put_slice(&message);
        Ok(())
    }

    fn buffer_settings(&self) -> BufferSettings {
        settings()
    }
}

impl Decoder for Raw {
    type Item = Bytes;
    type Error = Status;

    fn decode(&mut self, from: &mut DecodeBuf<'_>) -> Result<Option<Bytes>, Status> {
        Ok(Some(from.copy_to_bytes(from.remaining())))
    }

    fn buffer_settings(&self) -> BufferSettings {
        settings()
    }
}
