//! Compiles the session API, and the part of Envoy's protocol that the gate uses.

use std::path::PathBuf;

/// Fields of requests. In JSON, `null` stands for an empty one.
const FIELDS: [&str; 6] = [
    "AcquireRequest.user",
    "AcquireRequest.class",
    "AcquireRequest.return_path",
    "AcquireRequest.token",
    "ReleaseRequest.user",
    "TouchRequest.users",
];

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let this = PathBuf::from(std::env::var("CARGO_MANIFEST_DIR")?);
    let roots = [this.join("proto"), this.join("../../proto")];
    let files = [
        roots[0].join("ext_authz.proto"),
        roots[1].join("preau/v1/session.proto"),
    ];
    for file in &files {
        println!("cargo:rerun-if-changed={}", file.display());
    }
    let json = "#[derive(serde::Serialize, serde::Deserialize)] \
                #[serde(default, deny_unknown_fields)]";
    let nullable = "#[serde(deserialize_with = \"super::empty_if_null\")]";
    let builder = tonic_prost_build::configure()
        .build_client(false)
        .message_attribute(".preau.v1", json)
        .field_attribute("return_path", "#[serde(alias = \"returnPath\")]")
        .field_attribute("at_work", "#[serde(alias = \"atWork\")]");
    let builder = FIELDS.iter().fold(builder, |builder, field| {
        builder.field_attribute(format!(".preau.v1.{field}"), nullable)
    });
    builder.compile_fds(protox::compile(files, roots)?)?;
    Ok(())
}
