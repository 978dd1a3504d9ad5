//! The protocol buffer codec of all services.

use std::marker::PhantomData;

use prost::Message;
use tonic::codec::{BufferSettings, Codec};
use tonic_prost::ProstCodec;

/// Initial size of a message buffer, in bytes. Each call uses two buffers. The messages about a lease take a
/// third of this size; longer messages make the buffer grow.
const BUFFER_BYTES: usize = 512;
/// A stream's messages are sent together until they reach this many bytes.
const YIELD_BYTES: usize = 32 << 10;

/// Codec of all services. tonic's own codec allocates 8 KiB for each buffer.
#[derive(Debug, Clone)]
pub struct Proto<T, U>(PhantomData<(T, U)>);

impl<T, U> Default for Proto<T, U> {
    fn default() -> Self {
        Self(PhantomData)
    }
}

impl<T, U> Codec for Proto<T, U>
where
    T: Message + Send + 'static,
    U: Message + Default + Send + 'static,
{
    type Encode = T;
    type Decode = U;
    type Encoder = <ProstCodec<T, U> as Codec>::Encoder;
    type Decoder = <ProstCodec<T, U> as Codec>::Decoder;

    fn encoder(&mut self) -> Self::Encoder {
        ProstCodec::<T, U>::raw_encoder(settings())
    }

    fn decoder(&mut self) -> Self::Decoder {
        ProstCodec::<T, U>::raw_decoder(settings())
    }
}

pub(crate) fn settings() -> BufferSettings {
    BufferSettings::new(BUFFER_BYTES, YIELD_BYTES)
}
