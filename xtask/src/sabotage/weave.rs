//! Inserts mutants into source text, each as `if is_enabled { mutant } else { original }`.

use std::{cmp::Reverse, ops::Range};

use anyhow::{Context as _, Result, bail};

use super::mutant::Mutant;

/// Returns `source` with all of its mutants inserted. Mutants may be nested, but must not overlap.
pub(super) fn weave(source: &str, mutants: &[&Mutant]) -> Result<String> {
    let mut edits = Vec::new();
    for mutant in mutants {
        let span = locate(mutant, source)
            .with_context(|| format!("mutant {} in {}", mutant.name, mutant.file.display()))?;
        edits.push(Edit { span, mutant });
    }
    // Put an outer edit before the edits that it encloses.
    edits.sort_by_key(|edit| (edit.span.start, Reverse(edit.span.end), edit.mutant.number));

    // The edits whose `else` block is still open, from the outermost to the innermost.
    let mut open: Vec<&Edit<'_>> = Vec::new();
    let mut woven = String::new();
    let mut copied = 0;
    let mut copy_to = |end: usize, woven: &mut String| {
        woven.push_str(source.get(copied..end).unwrap_or_default());
        copied = end;
    };

    // Before each edit, close the `else` blocks that end before it. Then open its own.
    for edit in &edits {
        while let Some(outer) = open.pop_if(|outer| outer.span.end <= edit.span.start) {
            copy_to(outer.span.end, &mut woven);
            woven.push_str(outer.suffix());
        }
        if let Some(outer) = open.last().filter(|outer| outer.span.end < edit.span.end) {
            bail!("mutants {} and {} overlap", outer.mutant.name, edit.mutant.name);
        }
        copy_to(edit.span.start, &mut woven);
        woven.push_str(&edit.prefix());
        open.push(edit);
    }

    // Close the remaining blocks, and copy the rest of the source.
    while let Some(outer) = open.pop() {
        copy_to(outer.span.end, &mut woven);
        woven.push_str(outer.suffix());
    }
    copy_to(source.len(), &mut woven);
    Ok(woven)
}

/// Turns each `const fn` into a plain `fn`, because it cannot call the run-time switch.
pub(super) fn remove_const(source: &str) -> String {
    // These stay `const`, because constants and `const fn`s of the core and the dialects call them.
    const FOR_CONSTANTS: [&str; 10] = [
        "from_ppm(",
        "from_bytes(",
        "to_bytes(",
        "from_micros(",
        "as_micros(",
        "from_grant(",
        "to_grant(",
        "new(value: u64)",
        "get(self) -> u64",
        "nonce(&self) -> Nonce",
    ];
    let mut parts = source.split("const fn ");
    let mut text = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let kept = FOR_CONSTANTS.iter().any(|signature| part.starts_with(signature));
        text.extend([if kept { "const fn " } else { "fn " }, part]);
    }
    text
}

/// A mutant, and the bytes of the source that it replaces.
struct Edit<'a> {
    span: Range<usize>,
    mutant: &'a Mutant,
}

impl Edit<'_> {
    /// Returns the text to insert before the original code.
    fn prefix(&self) -> String {
        let Mutant { number, replace, .. } = self.mutant;
        let open = if self.is_expression() { "(" } else { "" };
        format!("{open}if tenure_sabotage::is({number}) {{ {replace} }} else {{ ")
    }

    /// Returns the text to insert after the original code.
    fn suffix(&self) -> &'static str {
        if self.is_expression() { " })" } else { " }" }
    }

    /// Returns whether the edit replaces an expression. That needs parentheses, and statements must
    /// not have them.
    fn is_expression(&self) -> bool {
        !self.mutant.find.trim_end().ends_with([';', '}'])
    }
}

/// Returns the span of `source` that the mutant replaces.
fn locate(mutant: &Mutant, source: &str) -> Result<Range<usize>> {
    let Some(after) = &mutant.after else {
        return exactly_one(find_all(&mutant.find, source), "find");
    };
    let from = exactly_one(find_all(after, source), "after")?.end;
    let mut spans = find_all(&mutant.find, source).into_iter();
    spans.find(|span| span.start >= from).context("`find` does not follow `after`")
}

fn exactly_one(spans: Vec<Range<usize>>, field: &str) -> Result<Range<usize>> {
    match spans.as_slice() {
        [span] => Ok(span.clone()),
        [] => bail!("`{field}` does not occur"),
        _ => bail!("`{field}` must occur once, but occurs {} times", spans.len()),
    }
}

/// Returns every span of `text` that matches `pattern`. Any whitespace matches any other.
fn find_all(pattern: &str, text: &str) -> Vec<Range<usize>> {
    let words: Vec<&str> = pattern.split_whitespace().collect();
    let first = words.first().copied().unwrap_or_default();
    let starts = text.match_indices(first).map(|(start, _)| start);
    starts.filter_map(|start| Some(start..match_end(&words, text, start)?)).collect()
}

/// Returns where the words end, if they appear at `start` with whitespace between them.
fn match_end(words: &[&str], text: &str, start: usize) -> Option<usize> {
    let mut rest = text.get(start..)?;
    for (index, word) in words.iter().enumerate() {
        let trimmed = rest.trim_start();
        let follows_whitespace = trimmed.len() < rest.len();
        if index > 0 && !follows_whitespace {
            return None;
        }
        rest = trimmed.strip_prefix(word)?;
    }
    Some(text.len() - rest.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn mutant(find: &str, replace: &str) -> Mutant {
        let name = format!("{find} to {replace}");
        toml::from_str(&format!(
            "name = {name:?}\nwhy = ''\nfile = 'a.rs'\nkilled_by = []\nfind = {find:?}\nreplace = {replace:?}"
        ))
        .unwrap()
    }

    fn woven(source: &str, mutants: &[Mutant]) -> Result<String> {
        weave(source, &mutants.iter().collect::<Vec<_>>())
    }

    #[test]
    fn only_expressions_get_parentheses() {
        let source = "a(1 +\n    2);";
        assert_eq!(
            woven(source, &[mutant("1 + 2", "3")]).unwrap(),
            "a((if tenure_sabotage::is(0) { 3 } else { 1 +\n    2 }));"
        );
        assert_eq!(
            woven(source, &[mutant("a(1 + 2);", "")]).unwrap(),
            "if tenure_sabotage::is(0) {  } else { a(1 +\n    2); }"
        );
    }

    #[test]
    fn mutants_can_share_a_span_or_nest() {
        let mutants = [mutant("b", "c"), mutant("a + b", "d"), mutant("b", "e")];
        let inner = "(if tenure_sabotage::is(0) { c } else { (if tenure_sabotage::is(0) { e } else { b }) })";
        let outer = "(if tenure_sabotage::is(0) { d } else { a + ";
        assert_eq!(woven("(a + b)", &mutants).unwrap(), format!("({outer}{inner} }}))"));
    }

    #[test]
    fn missing_ambiguous_or_overlapping_text_is_rejected() {
        for source in ["c", "a b a b", "ab"] {
            let error = woven(source, &[mutant("a b", "c")]).unwrap_err();
            assert!(error.to_string().contains("a b to c"), "{error}");
        }
        assert!(woven("a b c", &[mutant("a b", ""), mutant("b c", "")]).is_err(), "they overlap");
    }

    #[test]
    fn after_selects_the_next_occurrence() {
        let second = Mutant { after: Some("fn g".into()), ..mutant("a", "b") };
        let woven = woven("fn f { a } fn g { a } fn h { a }", &[second]).unwrap();
        assert_eq!(
            woven,
            "fn f { a } fn g { (if tenure_sabotage::is(0) { b } else { a }) } fn h { a }"
        );
    }

    #[test]
    fn const_is_removed_except_from_listed_functions() {
        assert_eq!(remove_const("const fn f() {} const A: u8"), "fn f() {} const A: u8");
        assert_eq!(remove_const("const fn from_ppm(p)"), "const fn from_ppm(p)");
    }
}
