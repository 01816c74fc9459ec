/// The most characters of a server's text that a message quotes.
const LIMIT: usize = 500;

/// Prepares a server's error text for a message: removes each of `secrets`, escapes control
/// characters, and cuts it at 500 characters.
pub fn server_text<'a>(text: &str, secrets: impl IntoIterator<Item = &'a str>) -> String {
    let mut secrets: Vec<_> = secrets.into_iter().filter(|secret| !secret.is_empty()).collect();
    // Longest first, since one secret may contain another.
    secrets.sort_by_key(|secret| std::cmp::Reverse(secret.len()));
    let text = secrets.iter().fold(text.to_owned(), |text, secret| text.replace(secret, "***"));
    let mut characters = text.trim().chars();
    let mut quoted = String::new();
    for character in characters.by_ref().take(LIMIT) {
        match character {
            '\n' | '\r' | '\t' => quoted.push(' '),
            _ if character.is_control() => quoted.extend(character.escape_default()),
            _ => quoted.push(character),
        }
    }
    if characters.next().is_some() {
        quoted.push('…');
    }
    quoted
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn secrets_and_control_characters_are_removed() {
        let text = server_text("bad pw-long\n\u{1b}[2J pw\r\n", ["pw", "", "pw-long"]);
        assert_eq!(text, "bad *** \\u{1b}[2J ***");
    }

    #[test]
    fn a_secret_at_the_limit_is_removed_whole() {
        // The secret starts three characters before the limit of 500.
        let text = server_text(&format!("{}secret and more", "x".repeat(497)), ["secret"]);
        assert!(text.ends_with("x***…"), "{text}");
    }
}
