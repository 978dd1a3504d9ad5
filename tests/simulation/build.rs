//! Exports this program's replacements for functions of the C library. Code that looks these functions up at
//! run time then finds the replacements.

fn main() {
    println!("cargo:rerun-if-changed=build.rs");
    println!("cargo:rustc-link-arg=-Wl,--export-dynamic");
}
