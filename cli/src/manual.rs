//! `tenure man` and `tenure completions`.

use clap::CommandFactory;
use clap_complete::Shell;
use clap_mangen::{
    Man,
    roff::{Roff, roman},
};

use crate::{
    args::Cli,
    exit::Failure,
    notes::{self, Section},
    output::print,
    secrets,
};

/// Prints the man page of `tenure`, or of the subcommand `command`.
pub(crate) fn man(command: Option<&str>) -> Result<u8, Failure> {
    let mut root = Cli::command();
    root.build();
    let page = match command {
        None => root,
        Some(name) => root.find_subcommand(name).cloned().ok_or_else(|| {
            let name = secrets::redact(name.as_ref());
            Failure::usage(format_args!("tenure has no command {name:?}"))
        })?,
    };
    let sections = command.map(notes::of).unwrap_or_default();
    let mut text = Vec::new();
    // The long help ends with the same sections as plain text, so drop that copy.
    Man::new(page.after_long_help(None))
        .render(&mut text)
        .and_then(|()| sections_as_roff(sections).to_writer(&mut text))
        .map_err(Failure::system)?;
    print(&text)
}

fn sections_as_roff(sections: &[Section]) -> Roff {
    let mut page = Roff::new();
    for (heading, text) in sections {
        page.control("SH", [heading.to_uppercase().as_str()]);
        // The text is already wrapped, so turn off filling.
        page.control("nf", []).text([roman(*text)]).control("fi", []);
    }
    page
}

/// Prints a completion script.
pub(crate) fn completions(shell: Shell) -> Result<u8, Failure> {
    let mut text = Vec::new();
    clap_complete::generate(shell, &mut Cli::command(), "tenure", &mut text);
    print(&text)
}
