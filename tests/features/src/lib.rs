//! Turns on the features of dependencies that some test needs. It has no code.
//!
//! Cargo compiles a crate again for each set of features, and every crate above it too. This crate
//! is a default member of the workspace, so `cargo test --workspace` reuses the build of
//! `cargo run --all-features`. `.ci/run` fails if it doesn't. Builds with `-p preau` leave it out.
