//! The generated parts of a page, each of which is between `<!-- NAME -->` and `<!-- end -->`.

use anyhow::{Context as _, Result};

/// Returns `page` with `figures` between the markers of `name`.
pub(super) fn replace(page: &str, name: &str, figures: &str) -> Result<String> {
    let [before, _, after] = split(page, name)?;
    Ok(format!("{before}<!-- {name} -->\n\n{}\n\n<!-- end -->{after}", figures.trim_end()))
}

/// Returns what is before, between and after the markers of `name`.
pub(super) fn split<'a>(page: &'a str, name: &str) -> Result<[&'a str; 3]> {
    let start = format!("<!-- {name} -->");
    let (before, rest) = page.split_once(&start).with_context(|| format!("no {start}"))?;
    let (between, after) = rest.split_once("<!-- end -->").context("no <!-- end -->")?;
    Ok([before, between, after])
}
