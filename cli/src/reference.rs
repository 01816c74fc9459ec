//! Tests that keep `docs/reference/command.md` true. Its part between two markers is generated from
//! the definitions of the command line, and its two tables are compared with the sources.

use std::{
    env, fs,
    path::{Path, PathBuf},
};

use clap::{Arg, Command, CommandFactory};

use crate::{args::Cli, notes};

const PAGE: &str = "docs/reference/command.md";
const BEGIN: &str = "<!-- Generated from cli/src/args and cli/src/notes.rs: do not edit. -->\n";
const END: &str = "<!-- End of the generated part. -->\n";

/// The variable that makes the test write the page.
const UPDATE: &str = "TENURE_UPDATE_DOCS";

/// The IDs of the options that most commands have. They are described once.
const COMMON: [&str; 3] = ["store", "store_file", "verbose"];

/// The sections of the notes that the page's own tables replace.
const IN_TABLES: [&str; 3] = ["The command's variables", "Environment", "Exit status"];

/// For a command, the sections of its notes that a guide covers, and the text that replaces them.
const IN_GUIDES: [(&str, &[&str], &str); 3] = [
    ("run", &["Once per period"], "[Scheduled jobs](../guide/scheduled-jobs.md) explains periods."),
    (
        "acquire",
        &["Examples", "Tickets"],
        "**Nothing stops the work when the lease ends, and two processes with one ticket are two \
         holders.** See [Transferring a lease](../guide/hand-over.md).",
    ),
    (
        "break",
        &["Examples", "Risk"],
        "**The old holder can overlap with the next one.** Read \
         [Breaking a lock](../guide/holders.md#breaking-a-lock) first.",
    ),
];

#[test]
fn the_page_matches_the_command_line() {
    let page = read(PAGE);
    let (head, rest) = page.split_once(BEGIN).unwrap();
    let (_, tail) = rest.split_once(END).unwrap();
    let current = format!("{head}{BEGIN}\n{}{END}{tail}", generate());
    if env::var_os(UPDATE).is_some() {
        fs::write(root().join(PAGE), current).unwrap();
        return;
    }
    assert!(
        page == current,
        "{PAGE} is out of date: run `{UPDATE}=1 cargo test -p tenure-cli --bin tenure reference`"
    );
}

#[test]
fn the_page_lists_every_exit_code() {
    let table = section("Exit codes");
    let source = read("cli/src/exit.rs");
    let codes = source.lines().filter_map(|line| line.split_once(": u8 = ")?.1.strip_suffix(';'));
    let codes: Vec<_> = codes.collect();
    assert!(codes.contains(&"75"), "{codes:?}");
    for code in codes {
        assert!(table.contains(&format!("\n| {code} |")), "{PAGE} lacks the exit code {code}");
    }
}

#[test]
fn the_page_lists_every_variable_that_the_sources_name() {
    // The command does not run on Windows.
    let table = section("Environment variables") + "`COMPUTERNAME` `APPDATA`";
    let children = |folder| fs::read_dir(root().join(folder)).unwrap().map(|it| it.unwrap().path());
    let adapters = children("adapters").chain(children("adapters/stores"));
    let folders = adapters.chain([root().join("cli")]).map(|folder| folder.join("src"));
    let names: Vec<_> = folders.flat_map(|folder| variables_below(&folder)).collect();
    assert!(["PGPASSWORD", "TENURE_SLOT"].iter().all(|it| names.iter().any(|name| name == it)));
    for name in names {
        assert!(table.contains(&format!("`{name}`")), "{PAGE} lacks the variable {name}");
    }
}

/// Finds the literals that a source file or folder reads as variables, or that start like ours.
fn variables_below(path: &Path) -> Vec<String> {
    if let Ok(entries) = fs::read_dir(path) {
        return entries.flat_map(|entry| variables_below(&entry.unwrap().path())).collect();
    }
    let text = fs::read_to_string(path).unwrap_or_default();
    if path.ends_with("reference.rs") || path.ends_with("tests.rs") {
        return Vec::new();
    }
    let code = text.split("#[cfg(test)]").next().unwrap();
    let pieces: Vec<_> = code.split('"').collect();
    // The text is split at quotes, so a pair may be the code before a literal, and that literal.
    let is_variable = |pair: &&[&str]| {
        let is_read =
            ["var(", "var_os(", "env(", "variable("].iter().any(|it| pair[0].ends_with(it));
        let is_name = pair[1].bytes().all(|byte| matches!(byte, b'A'..=b'Z' | b'0'..=b'9' | b'_'));
        is_name && (is_read || pair[1].starts_with("TENURE_") || pair[1].starts_with("PG"))
    };
    pieces.windows(2).filter(is_variable).map(|pair| pair[1].to_owned()).collect()
}

fn generate() -> String {
    let mut root = Cli::command();
    root.build();
    let commands = descendants(&root);
    let top_level = commands.iter().filter(|it| full_name(it).split(' ').count() == 2);
    let mut page = top_level.map(|command| link(command)).collect::<Vec<_>>().join(",\n");
    page += "\n\n## Common options\n\nEvery command takes `--verbose`, `--help` and `--version`. \
             Those that use a store take `--store` or `--store-file`.\n\n";
    let status = root.find_subcommand("status").unwrap();
    page += &arguments(status.get_arguments().filter(|arg| is_common(arg)));
    for (index, command) in commands.iter().enumerate() {
        page += &describe(command, &commands[..index]);
    }
    page
}

fn descendants(command: &Command) -> Vec<&Command> {
    let shown = command.get_subcommands().filter(|it| !it.is_hide_set() && it.get_name() != "help");
    shown.flat_map(|child| [vec![child], descendants(child)].concat()).collect()
}

fn describe(command: &Command, earlier: &[&Command]) -> String {
    let text = command.get_long_about().map_or_else(|| about(command), ToString::to_string);
    let mut page = format!("## {}\n\n{}\n\n", full_name(command), escape(&sentences(&text)));
    if command.has_subcommands() {
        return page;
    }
    let usage = command.clone().render_usage().to_string();
    let usage: Vec<_> = usage.trim_start_matches("Usage:").lines().map(str::trim).collect();
    page += &format!("```text\n{}\n```\n\n", usage.join("\n"));

    let is_own = |arg: &&Arg| {
        !arg.is_hide_set()
            && !is_common(arg)
            && !["help", "version"].contains(&arg.get_id().as_str())
    };
    let mut own: Vec<_> = command.get_arguments().filter(is_own).collect();
    own.sort_by_key(|arg| !arg.is_positional());
    let repeated = take_repeated(&mut own, earlier);
    let mut headings = vec![None];
    for heading in own.iter().map(|arg| arg.get_help_heading()) {
        if !headings.contains(&heading) {
            headings.push(heading);
        }
    }
    for heading in headings {
        if let Some(heading) = heading {
            page += &format!("### {heading}\n\n");
        }
        page += &arguments(own.iter().copied().filter(|arg| arg.get_help_heading() == heading));
    }
    page + &repeated + &describe_notes(command, earlier)
}

/// Removes the arguments that an earlier command has too, and returns sentences that refer to it.
fn take_repeated(own: &mut Vec<&Arg>, earlier: &[&Command]) -> String {
    let mut text = String::new();
    for other in earlier {
        let rows: Vec<_> = other.get_arguments().filter(|it| !it.is_hide_set()).map(row).collect();
        let (same, rest): (Vec<&Arg>, _) = own.iter().partition(|arg| rows.contains(&row(arg)));
        // A few words are quicker to read than a link is to follow.
        if same.iter().map(|arg| row(arg).len()).sum::<usize>() > 150 {
            let names: Vec<_> = same.into_iter().map(name).collect();
            text += &format!("As for {}: {}.\n\n", link(other), names.join(", "));
            *own = rest;
        }
    }
    text
}

/// Returns the notes that appear neither under an earlier command nor elsewhere in the manual.
fn describe_notes(command: &Command, earlier: &[&Command]) -> String {
    let notes = |command: &Command| command.get_after_long_help().map(ToString::to_string);
    let mut page = String::new();
    if notes(command).is_none() {
        return page;
    }
    if let Some(first) = earlier.iter().find(|other| notes(other) == notes(command)) {
        return format!("See also {}.\n\n", link(first));
    }
    let name = full_name(command).split(' ').nth(1).unwrap();
    let mut omitted = IN_TABLES.to_vec();
    if let Some((_, headings, text)) = IN_GUIDES.iter().find(|(it, ..)| *it == name) {
        omitted.extend(*headings);
        page += &format!("{text}\n\n");
    }
    for (heading, text) in notes::of(name).iter().filter(|(it, _)| !omitted.contains(it)) {
        page += &format!("### {heading}\n\n");
        page.extend(text.split("\n\n").map(paragraph));
    }
    page
}

/// Returns a table of arguments, or nothing if there are none.
fn arguments<'a>(arguments: impl Iterator<Item = &'a Arg>) -> String {
    let rows: String = arguments.map(row).collect();
    if rows.is_empty() { rows } else { format!("| Argument | Meaning |\n|---|---|\n{rows}\n") }
}

fn row(arg: &Arg) -> String {
    let short = arg.get_short().map(|short| format!("`-{short}`"));
    let aliases = arg.get_visible_aliases().unwrap_or_default();
    let aliases = aliases.iter().map(|alias| format!("`--{alias}`"));
    let names: Vec<_> = short.into_iter().chain([name(arg)]).chain(aliases).collect();

    let help = arg.get_long_help().or_else(|| arg.get_help()).unwrap().to_string();
    let help = help.split("\n\n").map(|paragraph| match paragraph.split_once(" [default: ") {
        Some((text, default)) => format!("{text}. Default: {}", default.trim_end_matches(']')),
        None => paragraph.to_owned(),
    });
    let mut help = escape(&sentences(&help.collect::<Vec<_>>().join("\n\n")));
    if arg.get_action().takes_values() {
        let defaults = arg.get_default_values().iter();
        help.extend(defaults.map(|value| format!(" Default: `{}`.", value.display())));
        let values = arg.get_possible_values();
        let values: Vec<_> = values.iter().map(|it| format!("`{}`", it.get_name())).collect();
        if !values.is_empty() {
            help += &format!(" One of {}.", values.join(", "));
        }
    }
    format!("| {} | {} |\n", names.join(", "), help.replace("\n\n", "<br>"))
}

fn name(arg: &Arg) -> String {
    format!("`{}`", arg.to_string().replace(['<', '>'], ""))
}

/// Converts a paragraph of the notes. Sentences become text; commands and columns keep their lines.
fn paragraph(text: &str) -> String {
    if text.ends_with(['.', ':']) && !text.contains("  ") {
        format!("{}\n\n", escape(&text.replace('\n', " ")))
    } else {
        format!("```text\n{text}\n```\n\n")
    }
}

/// Ends each paragraph with a full stop, which clap leaves out of the first.
fn sentences(text: &str) -> String {
    let paragraphs = text.split("\n\n").map(|it| format!("{}.", it.trim_end_matches('.')));
    paragraphs.collect::<Vec<_>>().join("\n\n")
}

/// Converts help text, in which only backticks are markup. Options, variables and URLs become code.
fn escape(text: &str) -> String {
    let word = |piece: &str| {
        let word = piece.trim_end_matches([' ', '\n', ',', '.', ':', ';', ')']);
        let is_option = word.starts_with('-') && word.contains(|c: char| c.is_ascii_alphabetic());
        let has_markup = word.contains(['_', '*', '~', '<', '[', '?']);
        let is_code = !word.starts_with('(') && (is_option || has_markup);
        if is_code || word.contains("://") {
            format!("`{word}`{}", &piece[word.len()..])
        } else {
            piece.to_owned()
        }
    };
    let part = |(index, part): (usize, &str)| match index % 2 {
        0 => part.split_inclusive([' ', '\n']).map(word).collect(),
        _ => format!("`{part}`"),
    };
    text.split('`').enumerate().map(part).collect::<String>().replace('|', "\\|")
}

fn is_common(arg: &Arg) -> bool {
    COMMON.contains(&arg.get_id().as_str()) && !arg.is_positional()
}

fn about(command: &Command) -> String {
    command.get_about().unwrap().to_string()
}

fn full_name(command: &Command) -> &str {
    command.get_bin_name().unwrap()
}

fn link(command: &Command) -> String {
    let name = full_name(command);
    format!("[`{name}`](#{})", name.replace(' ', "-"))
}

/// Returns the page from a heading to the next.
fn section(heading: &str) -> String {
    let page = read(PAGE);
    page.split("\n## ").find(|section| section.starts_with(heading)).unwrap().to_owned()
}

fn read(file: &str) -> String {
    fs::read_to_string(root().join(file)).unwrap()
}

fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("..")
}
