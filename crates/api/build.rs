//! Generates the gRPC types from `proto/`. The compiler is pure Rust, so protoc need not be installed.

use std::path::PathBuf;

use prost::Message as _;
use prost_build::{Config, Method, Service, ServiceGenerator};

fn main() -> Result<(), Box<dyn std::error::Error>> {
    let root = PathBuf::from(std::env::var("CARGO_MANIFEST_DIR")?).join("../../proto");
    let files = [
        "lease", "gate", "lesson", "restart", "changes", "audit", "history", "admin", "peer",
    ]
    .map(|name| root.join(format!("preau/v1/{name}.proto")));
    println!("cargo:rerun-if-changed={}", root.display());

    let descriptors = protox::compile(&files, [&root])?;
    let out = PathBuf::from(std::env::var("OUT_DIR")?);
    std::fs::write(out.join("preau.v1.bin"), descriptors.encode_to_vec())?;
    let mut config = Config::new();
    config.bytes(["."]).service_generator(Box::new(Services));
    config.btree_map([".preau.v1.EntryDates", ".preau.v1.PoolLayers"]);
    // Most answers are plain grants, and a tenth of the size.
    config.boxed(".preau.v1.HoldResponse.response.renewed");
    config.compile_fds(descriptors)?;
    Ok(())
}

/// Generates tonic's clients and servers, and `Unary` for each request.
struct Services;

impl ServiceGenerator for Services {
    fn generate(&mut self, service: Service, code: &mut String) {
        for method in &service.methods {
            if !method.client_streaming && !method.server_streaming {
                *code += &unary(&service, method);
            }
        }
        tonic_prost_build::configure()
            .codec_path("crate::codec::Proto")
            .service_generator()
            .generate(service, code);
    }
}

/// Returns the code that implements `Unary` for a method's request.
fn unary(service: &Service, method: &Method) -> String {
    let (request, answer) = (&method.input_type, &method.output_type);
    let (service, method) = (&service.proto_name, &method.proto_name);
    format!(
        r#"impl crate::unary::Unary for {request} {{
            type Answer = {answer};
            const PATH: &'static str = "/preau.v1.{service}/{method}";

            fn to_bytes(&self) -> bytes::Bytes {{
                prost::Message::encode_to_vec(self).into()
            }}

            fn answer(bytes: bytes::Bytes) -> Result<{answer}, tonic::Status> {{
                let answer = prost::Message::decode(bytes);
                answer.map_err(|why| tonic::Status::internal(why.to_string()))
            }}
        }}"#
    )
}
