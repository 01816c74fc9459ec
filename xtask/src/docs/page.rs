//! Prepares a Markdown file for mdBook. Paths are relative to the root of the repository, or of the
//! site.

use std::{collections::BTreeSet, ops::Range};

use pulldown_cmark::{BrokenLink, CodeBlockKind, Event, LinkType, Options, Parser, Tag, TagEnd};

/// Returns `text` with links that work in the site, and without the hidden lines of its Rust
/// examples. Adds the files and folders that it links to, other than pages, to `linked`.
///
/// A link to a Rust item, which only rustdoc resolves, becomes its text. A path in code, by which a
/// package's README names a page or an example, becomes a link.
pub(super) fn prepare(
    file: &str,
    text: &str,
    files: &BTreeSet<String>,
    linked: &mut BTreeSet<String>,
) -> String {
    let mut link_to = |target: &str| {
        let (path, anchor) = target.split_at(target.find('#').unwrap_or(target.len()));
        let readme = format!("{path}/README.md");
        let path = files.get(&readme).map_or(path, String::as_str);
        if !is_page(path) {
            linked.insert(path.to_owned());
        }
        relative(file, &chapter(path)) + anchor
    };

    // A reference such as [`Lock`] has no destination. It gets `::`, which marks a Rust item below.
    let rust_item = |link: BrokenLink<'_>| {
        link.reference.starts_with('`').then(|| ("::".into(), String::new().into()))
    };
    let parser =
        Parser::new_with_broken_link_callback(text, Options::ENABLE_TABLES, Some(rust_item));

    let mut edits = Vec::new();
    let mut in_link = false;
    for (event, range) in parser.into_offset_iter() {
        let source = &text[range.clone()];
        if let Event::Start(
            Tag::Link { link_type, dest_url, .. } | Tag::Image { link_type, dest_url, .. },
        ) = &event
        {
            in_link = true;
            // The label includes its opening bracket, but not its closing one.
            let label = &source[..source.rfind("](").unwrap_or(source.len() - 1)];
            let is_rust_item = dest_url.contains("::") && !dest_url.contains("://");
            let is_path = !dest_url.contains(':') && !dest_url.starts_with('#');
            if is_rust_item {
                edits.push((range, label[1..].to_owned()));
            } else if *link_type == LinkType::Inline && is_path {
                let destination = range.start + label.len() + "](".len()..range.end - ")".len();
                edits.push((destination, link_to(&resolve(file, dest_url))));
            }
        } else if let Event::End(TagEnd::Link | TagEnd::Image) = event {
            in_link = false;
        } else if let Event::Code(code) = &event
            && !in_link
            && is_named_path(file, code, files)
        {
            edits.push((range, format!("[{source}]({})", link_to(code.trim_end_matches('/')))));
        } else if let Event::Start(Tag::CodeBlock(CodeBlockKind::Fenced(language))) = &event
            && language.starts_with("rust")
        {
            edits.push((range, without_hidden_lines(source)));
        }
    }
    apply_edits(text, edits)
}

/// Replaces each range of `text`, from the last to the first so that the ranges stay valid.
fn apply_edits(text: &str, mut edits: Vec<(Range<usize>, String)>) -> String {
    edits.sort_by_key(|(range, _)| range.start);
    let mut prepared = text.to_owned();
    for (range, replacement) in edits.into_iter().rev() {
        prepared.replace_range(range, &replacement);
    }
    prepared
}

/// Returns whether a file is a page of the site. The files in xtask are templates.
pub(super) fn is_page(file: &str) -> bool {
    file.ends_with(".md") && !file.starts_with("xtask/") && file != "docs/SUMMARY.md"
}

pub(super) fn is_image(file: &str) -> bool {
    file.ends_with(".png") || file.ends_with(".svg")
}

/// Returns the path in the prepared copy of a file, or of the page that shows it.
pub(super) fn chapter(file: &str) -> String {
    if is_page(file) {
        file.replace("README.md", "index.md")
    } else if is_image(file) {
        file.to_owned()
    } else {
        // Web servers often hide a name that starts with a dot.
        format!("source/{file}.md").replace("/.", "/dot-")
    }
}

/// Returns the path of a page in the built site.
pub(super) fn html(file: &str) -> String {
    format!("{}.html", chapter(file).trim_end_matches(".md"))
}

pub(super) fn folder(file: &str) -> &str {
    file.rsplit_once('/').map_or("", |(folder, _)| folder)
}

/// Returns the path that a relative link in `file` leads to.
pub(super) fn resolve(file: &str, link: &str) -> String {
    let mut path = Vec::new();
    for part in folder(file).split('/').chain(link.split('/')) {
        match part {
            "" | "." => {}
            ".." if path.last().is_some_and(|last| *last != "..") => {
                path.pop();
            }
            _ => path.push(part),
        }
    }
    path.join("/")
}

/// Returns a link from `file` to `target`.
pub(super) fn relative(file: &str, target: &str) -> String {
    "../".repeat(file.matches('/').count()) + target
}

/// Returns whether `file` is a package's README, and `code` in it names a file or folder.
fn is_named_path(file: &str, code: &str, files: &BTreeSet<String>) -> bool {
    let path = code.split('#').next().unwrap_or_default();
    let is_folder = path.ends_with('/') && files.iter().any(|file| file.starts_with(path));
    let is_file = files.contains(path) && (is_page(path) || path.contains('/'));
    let is_package = file.ends_with("/README.md") && !file.starts_with("docs/");
    is_package && !file.starts_with("tests/") && path != "README.md" && (is_file || is_folder)
}

/// Drops the lines that rustdoc hides.
fn without_hidden_lines(block: &str) -> String {
    let is_hidden = |line: &str| line.trim() == "#" || line.trim_start().starts_with("# ");
    block.split_inclusive('\n').filter(|line| !is_hidden(line)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn prepared(file: &str, text: &str) -> (String, Vec<String>) {
        let files = ["README.md", "docs/a.md", "cli/README.md", "cli/src/main.rs"];
        let mut linked = BTreeSet::new();
        let text = prepare(file, text, &files.map(String::from).into(), &mut linked);
        (text, linked.into_iter().collect())
    }

    #[test]
    fn links_lead_to_pages_of_the_site() {
        let text = "[a](../cli/README.md#x) [b](../cli) [c](../cli/src/main.rs) [d](#x) `[e](f)`";
        let expected = "[a](../cli/index.md#x) [b](../cli/index.md) \
                        [c](../source/cli/src/main.rs.md) [d](#x) `[e](f)`";
        assert_eq!(prepared("docs/a.md", text), (expected.into(), vec!["cli/src/main.rs".into()]));
    }

    #[test]
    fn a_readme_gains_links_to_pages_and_loses_those_to_rust_items() {
        let (text, _) = prepared("cli/README.md", "`docs/a.md#x`, `a/b`, [`Lock`], [b](Lock::new)");
        assert_eq!(text, "[`docs/a.md#x`](../docs/a.md#x), `a/b`, `Lock`, b");
    }

    #[test]
    fn only_rust_examples_lose_their_hidden_lines() {
        let shell = "```sh\n# a comment\n```\n";
        let text = format!("```rust,no_run\n# fn main() {{\n#\n#[test]\n    # }}\n```\n{shell}");
        assert_eq!(
            prepared("README.md", &text).0,
            format!("```rust,no_run\n#[test]\n```\n{shell}")
        );
    }
}
