//! Makes every page of the manual a doctest, and extracts the fencing recipes and the README's
//! first program for the tests that run them.

use std::{env, error::Error, fmt::Write as _, fs, path::Path};

#[expect(dead_code, unreachable_pub, reason = "shared with the library, which uses all of it")]
#[path = "src/markdown.rs"]
mod markdown;

fn main() -> Result<(), Box<dyn Error>> {
    // A build script runs in its package's folder.
    let root = Path::new("../../..");
    let out = env::var("OUT_DIR")?;
    let out = Path::new(&out);

    let mut pages = vec!["README.md".to_owned()];
    println!("cargo::rerun-if-changed=../../../README.md");
    for folder in ["docs/guide", "docs/stores"] {
        println!("cargo::rerun-if-changed=../../../{folder}");
        for entry in fs::read_dir(root.join(folder))? {
            pages.push(format!("{folder}/{}", entry?.file_name().display()));
        }
    }
    pages.retain(|page| page.ends_with(".md"));
    pages.sort();

    let mut source = format!(
        "/// The pages of the manual, relative to the repository's root.\n\
         pub const PAGES: &[&str] = &{pages:?};\n"
    );
    for page in &pages {
        let path = format!("concat!(env!(\"CARGO_MANIFEST_DIR\"), \"/../../../{page}\")");
        let module = identifier(page);
        writeln!(source, "#[cfg(doctest)] #[doc = include_str!({path})] mod {module} {{}}")?;
    }
    fs::write(out.join("pages.rs"), source)?;

    for page in ["fencing", "other-fences", "fence-in-flash"] {
        let page = format!("docs/guide/{page}.md");
        for block in markdown::blocks(&fs::read_to_string(root.join(page))?) {
            if block.language == "rust" {
                fs::write(out.join(identifier(&block.heading) + ".rs"), block.code)?;
            }
        }
    }
    let readme = markdown::blocks(&fs::read_to_string(root.join("README.md"))?);
    let first = readme.iter().find(|block| block.language == "rust").ok_or("no Rust example")?;
    let program = replace(&first.code, "\"redis://127.0.0.1:6379\"", "URL.wait()")?;
    fs::write(out.join("readme.rs"), &program)?;

    // `tests/readme.rs` explains these settings.
    let settings = ".ttl(Duration::from_secs(600))
        .grace(Duration::from_secs(60))
        .at_most(Duration::from_secs(61))";
    let stopped = replace(&program, ".ttl(Duration::from_secs(30))", settings)?;
    let stopped = replace(&stopped, "from_secs(2)", "from_secs(600)")?;
    fs::write(out.join("readme_stopped.rs"), stopped)?;
    Ok(())
}

fn replace(program: &str, old: &str, new: &str) -> Result<String, String> {
    if !program.contains(old) {
        return Err(format!("the README's Rust program has no `{old}`"));
    }
    Ok(program.replace(old, new))
}

fn identifier(text: &str) -> String {
    text.to_lowercase().replace(|letter: char| !letter.is_ascii_alphanumeric(), "_")
}
