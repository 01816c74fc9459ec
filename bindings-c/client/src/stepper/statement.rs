//! Turns a statement of the machine into an action.

use tenure_support::fenced::{Query, Server};

use super::{
    abi::{TENURE_CLIENT_FENCED_EXECUTE, TENURE_CLIENT_FENCED_QUERY},
    action::Action,
    request::{Placeholders, Settings},
};

pub(super) fn send(query: Query, settings: &Settings) -> Action {
    let mark = if settings.server == Server::Sqlite { '?' } else { '$' };
    let mut text = query.text;
    let mut values = Vec::new();

    // A statement has fewer than ten placeholders, so none is the start of another.
    for (number, value) in (1..).zip(query.values) {
        let placeholder = format!("{mark}{number}");
        if query.changes_session {
            text = text.replace(&placeholder, &value);
        } else {
            text = text.replace(&placeholder, &spell(settings.placeholders, number));
            values.push(value);
        }
    }

    let kind =
        if query.needs_row { TENURE_CLIENT_FENCED_QUERY } else { TENURE_CLIENT_FENCED_EXECUTE };
    Action { text, values, is_cancellable: query.is_cancellable, ..Action::new(kind) }
}

fn spell(placeholders: Placeholders, number: usize) -> String {
    match placeholders {
        Placeholders::Dollars => format!("${number}"),
        Placeholders::QuestionMarks => "?".to_owned(),
        Placeholders::Names => format!("@p{number}"),
    }
}
