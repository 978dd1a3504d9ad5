//! Compiles the session API, and the part of Envoy's protocol that the gate uses.

use std::path::PathBuf;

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
    // In a request, `null` stands for an empty field.
    let nullable = "#[serde(deserialize_with = \"super::empty_if_null\")]";
    let mut builder = tonic_prost_build::configure()
        .build_client(false)
        .message_attribute(".preau.v1", json);
    let descriptors = protox::compile(files, roots)?;
    let session = descriptors
        .file
        .iter()
        .filter(|it| it.package() == "preau.v1");
    let messages = session.flat_map(|it| &it.message_type);
    for message in messages.filter(|it| it.name().ends_with("Request")) {
        for field in &message.field {
            let path = format!(".preau.v1.{}.{}", message.name(), field.name());
            let alias = format!("#[serde(alias = {:?})]", field.json_name());
            builder = builder.field_attribute(&path, nullable);
            if field.json_name() != field.name() {
                builder = builder.field_attribute(&path, alias);
            }
        }
    }
    builder.compile_fds(descriptors)?;
    Ok(())
}
