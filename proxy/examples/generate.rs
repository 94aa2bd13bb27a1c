//! Prints `proxy/src/v2.rs`, the types of `proxy/proto`. `make generate` runs it.

fn main() -> anyhow::Result<()> {
    print!("{}", generate()?);
    Ok(())
}

fn generate() -> anyhow::Result<String> {
    let files = protox::compile(["messaging.proto"], [concat!(env!("CARGO_MANIFEST_DIR"), "/proto")])?;
    let dir = tempfile::tempdir()?;
    prost_build::Config::new()
        .bytes(["."])
        .btree_map(["."])
        .disable_comments(["."])
        .out_dir(dir.path())
        .compile_fds(files)?;
    let code = std::fs::read_to_string(dir.path().join("apache.rocketmq.v2.rs"))?;
    Ok(format!(
        "//! The types of `proxy/proto`, where they are documented. Written by `make generate`.\n\n{code}"
    ))
}

#[test]
fn the_generated_types_are_up_to_date() -> anyhow::Result<()> {
    anyhow::ensure!(
        generate()? == include_str!("../src/v2.rs"),
        "proxy/src/v2.rs is stale; run make generate"
    );
    Ok(())
}
