//! Builds the site's sidebar from `docs/SUMMARY.md`, and adds the pages that it does not list.

use std::{collections::BTreeSet, fs};

use anyhow::{Context as _, Result, ensure};

use super::page;
use crate::shell::root;

const SUMMARY: &str = "docs/SUMMARY.md";

/// The lines of the sidebar, which has every page.
pub(super) struct Contents(Vec<Line>);

/// The pages below one heading of the sidebar.
pub(crate) struct Part {
    pub(crate) title: String,
    pub(crate) pages: Vec<String>,
}

enum Line {
    /// A heading, or an entry without a page.
    Text(String),
    /// The line up to its link's destination, and the page's path from the root.
    Entry { start: String, file: String },
}

impl Contents {
    /// Reads `docs/SUMMARY.md`, and adds the unlisted pages among `files`. Such a page goes below
    /// its folder's README if that is listed and is not `docs/README.md`, and otherwise into a last
    /// group. A page under `docs` that would go into the last group is an error.
    pub(super) fn read(files: &BTreeSet<String>) -> Result<Self> {
        let text = fs::read_to_string(root().join(SUMMARY))?;
        let listed = Self(text.lines().map(Line::parse).collect());
        let mut unlisted: Vec<_> = files.iter().filter(|file| page::is_page(file)).collect();
        unlisted.retain(|file| listed.pages().all(|page| page != *file));

        let mut lines = Vec::new();
        for line in listed.0 {
            let children = match &line {
                Line::Entry { start, file } => take_children(start, file, &mut unlisted)?,
                Line::Text(_) => Vec::new(),
            };
            lines.push(line);
            lines.extend(children);
        }

        let lost: Vec<_> = unlisted.iter().filter(|file| file.starts_with("docs/")).collect();
        ensure!(lost.is_empty(), "{SUMMARY} does not list {lost:?}");
        lines.push(Line::Text("- [Crates and tests]()".into()));
        lines.extend(unlisted.iter().map(|file| Line::named(file)));
        Ok(Self(lines))
    }

    pub(super) fn pages(&self) -> impl Iterator<Item = &String> {
        self.0.iter().filter_map(|line| match line {
            Line::Entry { file, .. } => Some(file),
            Line::Text(_) => None,
        })
    }

    /// Returns the parts. Each page before the first one is a part of its own, named by its path.
    pub(super) fn parts(&self) -> Vec<Part> {
        let mut parts: Vec<Part> = Vec::new();
        // The first line is the title of the whole sidebar.
        for line in self.0.iter().skip(1) {
            match line {
                Line::Text(text) => {
                    if let Some(title) = text.strip_prefix("# ") {
                        parts.push(Part { title: title.into(), pages: Vec::new() });
                    }
                }
                Line::Entry { start, file } => match parts.last_mut() {
                    Some(part) if start.trim_start().starts_with('-') => {
                        part.pages.push(file.clone())
                    }
                    Some(_) | None => {
                        parts.push(Part { title: file.clone(), pages: vec![file.clone()] })
                    }
                },
            }
        }
        parts
    }

    /// Returns the `SUMMARY.md` of the prepared copy, which ends with the pages of `sources`.
    pub(super) fn summary(&self, sources: &BTreeSet<String>) -> String {
        let group = Line::Text("- [Source files]()".into());
        let sources: Vec<_> = sources.iter().map(|file| Line::named(file)).collect();
        let text = |line: &Line| match line {
            Line::Text(text) => format!("{text}\n"),
            Line::Entry { start, file } => format!("{start}]({})\n", page::chapter(file)),
        };
        self.0.iter().chain([&group]).chain(&sources).map(text).collect()
    }
}

/// If the entry for `file` is a folder's README, removes that folder's pages from `unlisted` and
/// returns entries for them, one level deeper.
fn take_children(start: &str, file: &str, unlisted: &mut Vec<&String>) -> Result<Vec<Line>> {
    let Some(folder) = file.strip_suffix("/README.md").filter(|folder| *folder != "docs") else {
        return Ok(Vec::new());
    };
    let indent = start.len() - start.trim_start().len();
    let depth = indent / 2 + 1;
    let children = unlisted.extract_if(.., |other| page::folder(other) == folder);
    children.map(|child| Line::titled(depth, child)).collect()
}

impl Line {
    fn parse(line: &str) -> Self {
        match line.strip_suffix(')').and_then(|line| line.rsplit_once("](")) {
            Some((start, link)) if !link.is_empty() => {
                Self::Entry { start: start.into(), file: page::resolve(SUMMARY, link) }
            }
            Some(_) | None => Self::Text(line.into()),
        }
    }

    /// Creates an entry with the page's own title.
    fn titled(depth: usize, file: &str) -> Result<Self> {
        let text = fs::read_to_string(root().join(file))?;
        let title = text.lines().find_map(|line| line.strip_prefix("# "));
        let title = title.with_context(|| format!("{file} has no title"))?;
        Ok(Self::Entry { start: format!("{}- [{title}", "  ".repeat(depth)), file: file.into() })
    }

    /// Creates an entry of a group, with the file's path as its title.
    fn named(file: &str) -> Self {
        let name = file.trim_end_matches("/README.md").replace('_', "\\_");
        Self::Entry { start: format!("  - [{name}"), file: file.into() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parts_follow_the_headings() {
        let text = "# Summary\n[Top](../README.md)\n# Tasks\n- [A](a.md)\n  - [B](b.md)\n# Stores\n- [C](c.md)";

        let parts = Contents(text.lines().map(Line::parse).collect()).parts();

        let found: Vec<_> = parts.iter().map(|part| (&*part.title, part.pages.join(" "))).collect();
        let expected = [
            ("README.md", "README.md".into()),
            ("Tasks", "docs/a.md docs/b.md".into()),
            ("Stores", "docs/c.md".into()),
        ];
        assert_eq!(found, expected);
    }
}
