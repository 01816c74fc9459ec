//! Checks that the relative links in the Markdown files, and their anchors, resolve.
//!
//! A package's README is also read on a registry's page and in rustdoc, where no relative link
//! resolves. It names a page by its path from the root, in code, and that path is checked instead.

use std::{fs, path::Path};

use anyhow::{Result, ensure};
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};

use crate::shell::{root, source_files};

/// Checks every Markdown file but the templates in xtask, whose results are checked instead.
pub(crate) fn check() -> Result<()> {
    let mut problems = Vec::new();
    for file in source_files()? {
        let path = root().join(&file);
        if !file.ends_with(".md") || file.starts_with("xtask/") || !path.exists() {
            continue;
        }
        let text = fs::read_to_string(&path)?;
        if is_published(&file) {
            problems.extend(unpublishable(root(), &text).map(|fault| format!("{file}: {fault}")));
        }
        let broken = links(&text).into_iter().filter(|link| !resolves(&path, link));
        problems.extend(broken.map(|link| format!("{file}: broken link {link}")));
    }
    ensure!(problems.is_empty(), "{}", problems.join("\n"));
    Ok(())
}

/// Returns whether a file is the README of a crate that is published, or of a binding.
fn is_published(file: &str) -> bool {
    let Some(folder) = file.strip_suffix("/README.md") else { return false };
    let manifest = fs::read_to_string(root().join(folder).join("Cargo.toml"));
    folder.starts_with("bindings-") || manifest.is_ok_and(|text| !text.contains("publish = false"))
}

/// Describes the links that would break on a registry's page, and the named pages that do not
/// exist.
fn unpublishable(root: &Path, text: &str) -> impl Iterator<Item = String> {
    let is_relative = |link: &String| !link.starts_with('#') && !link.contains("://");
    let relative = links(text).into_iter().filter(is_relative);
    let missing = Parser::new_ext(text, Options::ENABLE_TABLES).filter_map(|event| {
        let Event::Code(code) = event else { return None };
        let is_path = code.split('#').next()?.ends_with(".md")
            || ["docs/", "examples/", "bindings-"].iter().any(|it| code.starts_with(it));
        (is_path && !resolves(&root.join("README.md"), &code))
            .then(|| format!("there is no {code}"))
    });
    let advice = "breaks on a registry's page: give the path from the root in code instead";
    relative.map(move |link| format!("the link {link} {advice}")).chain(missing)
}

/// Returns whether the file and the anchor of a `link` on `page` exist.
fn resolves(page: &Path, link: &str) -> bool {
    // Skip links to other sites, and links to Rust items, which rustdoc checks.
    if link.contains(':') {
        return true;
    }
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = if file.is_empty() { page.to_owned() } else { page.with_file_name(file) };
    if anchor.is_empty() {
        return target.exists();
    }
    fs::read_to_string(target).is_ok_and(|text| anchors(&text).iter().any(|name| name == anchor))
}

fn links(text: &str) -> Vec<String> {
    let link = |event| {
        let Event::Start(Tag::Link { dest_url, .. } | Tag::Image { dest_url, .. }) = event else {
            return None;
        };
        Some(dest_url.into_string())
    };
    Parser::new_ext(text, Options::ENABLE_TABLES).filter_map(link).collect()
}

/// Returns the anchor that GitHub gives each heading.
fn anchors(text: &str) -> Vec<String> {
    let mut anchors = Vec::new();
    let mut heading = String::new();
    for event in Parser::new(text) {
        if let Event::Start(Tag::Heading { .. }) = event {
            heading.clear();
        } else if let Event::Text(words) | Event::Code(words) = event {
            heading.push_str(&words);
        } else if let Event::End(TagEnd::Heading(_)) = event {
            let kept = heading.chars().filter(|&c| c.is_alphanumeric() || " -_".contains(c));
            anchors.push(kept.collect::<String>().to_lowercase().replace(' ', "-"));
        }
    }
    anchors
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn missing_files_and_anchors_do_not_resolve() {
        let folder = tempfile::tempdir().unwrap();
        let page = folder.path().join("a.md");
        fs::write(&page, "# The `term`, or TTL\n```\n# code\n```").unwrap();
        assert!(resolves(&page, "a.md#the-term-or-ttl") && resolves(&page, "#the-term-or-ttl"));
        assert!(!resolves(&page, "#code") && !resolves(&page, "b.md"));
    }

    #[test]
    fn a_published_readme_names_existing_pages_and_does_not_link_to_them() {
        let root = tempfile::tempdir().unwrap();
        fs::write(root.path().join("a.md"), "# Top").unwrap();
        let faults = |text| unpublishable(root.path(), text).count();
        assert_eq!(faults("`a.md#top` [b](#c) [d](https://example.org) [`Lock`]"), 0);
        for text in ["[a](a.md)", "[a](Lock::new)", "`a.md#end`", "`b.md`", "`docs/b`"] {
            assert_eq!(faults(text), 1, "{text}");
        }
    }

    #[test]
    fn links_are_found_in_tables_but_not_in_code() {
        assert_eq!(links("| a |\n|---|\n| [b](c.md) `[d](e)` |"), ["c.md"]);
    }
}
