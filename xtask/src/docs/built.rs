//! Checks the built site, whose anchors are mdBook's and may differ from those in the repository.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    path::Path,
};

use anyhow::{Result, ensure};

use super::page;

/// Fails unless every link, anchor and image within the site exists.
pub(super) fn check_links(site: &Path) -> Result<()> {
    let mut pages = BTreeMap::new();
    read_pages(site, "", &mut pages)?;
    let ids: BTreeMap<_, BTreeSet<_>> =
        pages.iter().map(|(file, html)| (file, values(html, "id").collect())).collect();
    let mut broken = Vec::new();
    // The links of `404.html` depend on where the site is served.
    for (file, html) in pages.iter().filter(|(file, _)| *file != "404.html") {
        for link in values(html, "href").chain(values(html, "src")).filter(|it| !it.contains(':')) {
            let (path, anchor) = link.split_once('#').unwrap_or((link, ""));
            let target = if path.is_empty() { file.clone() } else { page::resolve(file, path) };
            let exists = match anchor {
                "" => !target.starts_with("..") && site.join(&target).is_file(),
                _ => ids.get(&target).is_some_and(|ids| ids.contains(anchor)),
            };
            if !exists {
                broken.push(format!("{file}: broken link {link}"));
            }
        }
    }
    ensure!(broken.is_empty(), "in the built site:\n{}", broken.join("\n"));
    Ok(())
}

fn read_pages(site: &Path, folder: &str, pages: &mut BTreeMap<String, String>) -> Result<()> {
    for entry in fs::read_dir(site.join(folder))? {
        let entry = entry?;
        let file = format!("{folder}{}", entry.file_name().display());
        if entry.file_type()?.is_dir() {
            read_pages(site, &format!("{file}/"), pages)?;
        } else if file.ends_with(".html") {
            pages.insert(file, fs::read_to_string(entry.path())?);
        }
    }
    Ok(())
}

/// Returns the values that the tags give an attribute.
fn values<'a>(html: &'a str, attribute: &str) -> impl Iterator<Item = &'a str> {
    let start = format!(" {attribute}=\"");
    let tags = html.split('<').filter_map(|text| Some(text.split_once('>')?.0));
    tags.filter_map(move |tag| tag.split_once(&start)?.1.split('"').next())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_missing_file_or_anchor_is_reported() {
        let site = tempfile::tempdir().unwrap();
        fs::create_dir(site.path().join("a")).unwrap();
        fs::write(site.path().join("index.html"), r#"<h1 id="top">"#).unwrap();
        let check = |link: &str| {
            fs::write(site.path().join("a/b.html"), format!(r#"<a href="{link}">"#)).unwrap();
            check_links(site.path()).is_ok()
        };
        assert!(check("../index.html#top") && check("b.html") && check("https://example.org"));
        assert!(!check("../index.html#end") && !check("#top") && !check("index.html"));
    }
}
