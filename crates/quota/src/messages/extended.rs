//! Reads enums that extend a released one. The released variants keep their tags and their bytes,
//! and new variants take the next tags.

use std::fmt;
use std::marker::PhantomData;

use serde::de::value::EnumAccessDeserializer;
use serde::de::{DeserializeSeed, EnumAccess, IntoDeserializer as _, VariantAccess, Visitor};
use serde::{Deserialize, Deserializer};

/// An enum that extends a released one. Only postcard can read it, because its tags are numbers.
pub(crate) trait Extended: Sized {
    fn read<'de, A: VariantAccess<'de>>(variant: Variant<A>) -> Result<Self, A::Error>;
}

/// A variant of which only the tag has been read.
pub(crate) struct Variant<A> {
    pub tag: u32,
    fields: A,
}

impl<'de, A: VariantAccess<'de>> Variant<A> {
    /// Reads a variant of the released enum.
    pub fn released<T: Deserialize<'de>>(self) -> Result<T, A::Error> {
        T::deserialize(EnumAccessDeserializer::new(self))
    }

    /// Reads the value of a new variant.
    pub fn value<T: Deserialize<'de>>(self) -> Result<T, A::Error> {
        self.fields.newtype_variant()
    }
}

impl<'de, A: VariantAccess<'de>> EnumAccess<'de> for Variant<A> {
    type Error = A::Error;
    type Variant = A;

    fn variant_seed<S: DeserializeSeed<'de>>(self, seed: S) -> Result<(S::Value, A), A::Error> {
        let tag = seed.deserialize(self.tag.into_deserializer());
        tag.map(|tag| (tag, self.fields))
    }
}

pub(crate) fn deserialize<'de, T: Extended, D: Deserializer<'de>>(from: D) -> Result<T, D::Error> {
    from.deserialize_enum("", &[], TagVisitor(PhantomData))
}

struct TagVisitor<T>(PhantomData<T>);

impl<'de, T: Extended> Visitor<'de> for TagVisitor<T> {
    type Value = T;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an enum with a numeric tag")
    }

    fn visit_enum<A: EnumAccess<'de>>(self, data: A) -> Result<T, A::Error> {
        let (tag, fields) = data.variant()?;
        T::read(Variant { tag, fields })
    }
}
