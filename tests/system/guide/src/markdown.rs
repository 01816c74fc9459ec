//! Finds the code blocks and table rows of a Markdown page.

/// A fenced code block.
#[derive(Debug)]
#[non_exhaustive]
pub struct Block {
    /// The nearest heading above the block.
    pub heading: String,
    /// The language, without attributes such as `no_run`.
    pub language: String,
    /// The lines between the fences.
    pub code: String,
    /// The expected output: a `text` block that follows with no prose in between.
    pub output: Option<String>,
}

/// Returns the code blocks of `page` in order.
pub fn blocks(page: &str) -> Vec<Block> {
    let mut blocks: Vec<Block> = Vec::new();
    let mut heading = "";
    // Whether only empty lines have come since the last block.
    let mut after_block = false;
    let mut lines = page.lines();
    while let Some(line) = lines.next() {
        let Some(info) = line.trim_start().strip_prefix("```") else {
            if line.starts_with('#') {
                heading = line.trim_start_matches(['#', ' ']);
            }
            if !line.is_empty() {
                after_block = false;
            }
            continue;
        };

        let code = lines.by_ref().take_while(|line| line.trim() != "```");
        let code: String = code.flat_map(|line| [line, "\n"]).collect();
        let language = info.split(',').next().unwrap_or_default().to_owned();
        match blocks.last_mut() {
            Some(previous) if after_block && language == "text" => previous.output = Some(code),
            Some(_) | None => {
                blocks.push(Block { heading: heading.to_owned(), language, code, output: None });
            }
        }
        after_block = true;
    }
    blocks
}

/// Returns the cells of each body row of the first table after the line `heading`.
pub fn table<'a>(page: &'a str, heading: &str) -> Vec<Vec<&'a str>> {
    page.lines()
        .skip_while(|line| *line != heading)
        .skip_while(|line| !line.starts_with('|'))
        .take_while(|line| line.starts_with('|'))
        // Skip the header row and the separator.
        .skip(2)
        .map(|row| row.trim_matches('|').split('|').map(str::trim).collect())
        .collect()
}
