//! Turns a statement of the dialect into an action.

use tenure_dialects::fenced::{PortableAttempt, Server, Statement};

use super::{
    abi::{TENURE_CLIENT_FENCED_EXECUTE, TENURE_CLIENT_FENCED_QUERY},
    action::Action,
    request::{Placeholders, Settings},
};

/// Returns the action for `statement`, which is the one that `attempt` has in flight.
pub(super) fn send(
    statement: Statement<'_>,
    attempt: &PortableAttempt,
    settings: &Settings,
) -> Action {
    let mark = if settings.server == Server::Sqlite { '?' } else { '$' };
    let mut text = statement.to_string();
    let mut values = Vec::new();

    // A statement has fewer than ten placeholders, so none is the start of another.
    for (number, value) in (1..).zip(statement.values()) {
        let placeholder = format!("{mark}{number}");
        if attempt.changes_session() {
            text = text.replace(&placeholder, &value.to_string());
        } else {
            text = text.replace(&placeholder, &spell(settings.placeholders, number));
            values.push(value.to_string());
        }
    }

    let kind =
        if attempt.needs_row() { TENURE_CLIENT_FENCED_QUERY } else { TENURE_CLIENT_FENCED_EXECUTE };
    Action { text, values, is_cancellable: !attempt.changes_session(), ..Action::new(kind) }
}

fn spell(placeholders: Placeholders, number: usize) -> String {
    match placeholders {
        Placeholders::Dollars => format!("${number}"),
        Placeholders::QuestionMarks => "?".to_owned(),
        Placeholders::Names => format!("@p{number}"),
    }
}
