//! Generates the gRPC types from `proto/`. The compiler is pure Rust, so protoc need not be installed.

use std::path::PathBuf;

use prost::Message as _;

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let root = PathBuf::from(std::env::var("CARGO_MANIFEST_DIR")?).join("../../proto");
    let files = [
        "lease", "gate", "restart", "changes", "audit", "history", "admin", "peer",
    ]
    .map(|name| root.join(format!("preau/v1/{name}.proto")));
    println!("cargo:rerun-if-changed={}", root.display());

    let descriptors = protox::compile(&files, [&root])?;
    let out = PathBuf::from(std::env::var("OUT_DIR")?);
    std::fs::write(out.join("preau.v1.bin"), descriptors.encode_to_vec())?;
    tonic_prost_build::configure()
        .bytes(".")
        .codec_path("crate::codec::Proto")
        .compile_fds(descriptors)?;
    Ok(())
}
