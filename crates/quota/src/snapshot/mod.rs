//! The whole state as bytes, for nodes that start or have fallen behind.
//!
//! A snapshot is `PREAUQ`, a format byte, the state in postcard's encoding, and a CRC-32C of all of it,
//! little-endian. The totals of leases are not written, but computed again.

mod fields;
mod format;
mod read;
mod read_region;
mod write;
