//! Builds the manual as a site. mdBook runs on a prepared copy of the repository's Markdown files.

mod built;
mod contents;
mod page;
mod source;

use std::{collections::BTreeSet, fs, path::Path};

use anyhow::{Context as _, Result};

use self::contents::{Contents, Part};
use crate::{
    setup::{self, MDBOOK},
    shell::{command, output, root, run, source_files, target},
    wasm,
};

/// mdBook's settings, and the scripts that list the APIs.
const SETTINGS: &str = "docs/site";

/// The page about fencing, which only shows a picture of the interactive demonstration. In the
/// site, the demonstration replaces it.
const FENCING: &str = "docs/why-fencing.md";

/// Builds the npm package and the interactive page, and then the site.
pub(crate) fn build() -> Result<()> {
    setup::require("docs")?;
    wasm::package()?;
    wasm::page()?;
    build_pages()
}

/// Builds the site into `target/docs`, and checks its links. The npm package and the interactive
/// page must have been built.
pub(crate) fn build_pages() -> Result<()> {
    let mdbook = MDBOOK.program()?;
    let fencing = fs::read_to_string(target().join(wasm::PAGE))
        .context("the interactive page is not built: run `cargo xtask docs` once")?;
    let book = target().join("docs-source");
    let site = target().join("docs");
    if book.exists() {
        fs::remove_dir_all(&book)?;
    }
    prepare(&book.join("src"))?;
    for file in ["book.toml", "style.css"] {
        fs::copy(root().join(SETTINGS).join(file), book.join(file))?;
    }

    run(command(mdbook).arg("build").arg(&book).arg("--dest-dir").arg(&site))?;
    fs::write(site.join(page::html(FENCING)), link_into_site(&fencing))?;
    built::check_links(&site)?;
    println!("{}", site.join("index.html").display());
    Ok(())
}

/// Fails if a page under `docs` has no place in the sidebar.
pub(crate) fn lists_every_page() -> Result<()> {
    Contents::read(&existing_files()?).map(drop)
}

/// Returns the parts of the sidebar, with their pages.
pub(crate) fn parts() -> Result<Vec<Part>> {
    Ok(Contents::read(&existing_files()?)?.parts())
}

/// Writes every page, every file that a page links to, and the table of contents into `folder`.
fn prepare(folder: &Path) -> Result<()> {
    let files = existing_files()?;
    let contents = Contents::read(&files)?;
    let mut linked = BTreeSet::new();
    for file in contents.pages() {
        let text = fs::read_to_string(root().join(file))? + &api_listing(file)?;
        let text = page::prepare(file, &text, &files, &mut linked);
        write(&folder.join(page::chapter(file)), text.as_bytes())?;
    }

    let (images, mut sources): (BTreeSet<_>, BTreeSet<_>) =
        linked.into_iter().partition(|file| page::is_image(file));
    for image in images {
        write(&folder.join(&image), &fs::read(root().join(&image))?)?;
    }

    // A linked folder's page links to its files, so those need pages too.
    let inside = sources.iter().flat_map(|folder| source::files_in(folder, &files));
    sources.extend(inside.filter(|file| !page::is_page(file)).cloned().collect::<Vec<_>>());
    for file in &sources {
        write(&folder.join(page::chapter(file)), source::page(file, &files)?.as_bytes())?;
    }
    write(&folder.join("SUMMARY.md"), contents.summary(&sources).as_bytes())
}

/// Returns the declarations that follow the text of an API reference, or nothing for another page.
fn api_listing(file: &str) -> Result<String> {
    let (program, script, package) = match file {
        "docs/reference/python.md" => ("python3", "python_api.py", "bindings-python/python/tenure"),
        "docs/reference/javascript.md" => ("node", "javascript-api.mjs", "bindings-wasm"),
        _ => return Ok(String::new()),
    };
    let mut list = command(program);
    list.arg(Path::new(SETTINGS).join(script)).arg(package).env("PYTHONUTF8", "1");
    Ok(format!("\n{}", output(&mut list)?))
}

/// Redirects the interactive page's links, which lead to the checkout's Markdown files.
fn link_into_site(html: &str) -> String {
    let mut parts = html.split("href=\"../../");
    let mut result = parts.next().unwrap_or_default().to_owned();
    for (file, rest) in parts.filter_map(|part| part.split_once('"')) {
        let link = page::relative(FENCING, &page::html(file));
        result += &format!("href=\"{link}\"{rest}");
    }
    result
}

fn existing_files() -> Result<BTreeSet<String>> {
    Ok(source_files()?.into_iter().filter(|file| root().join(file).is_file()).collect())
}

fn write(path: &Path, contents: &[u8]) -> Result<()> {
    if let Some(folder) = path.parent() {
        fs::create_dir_all(folder)?;
    }
    Ok(fs::write(path, contents)?)
}
