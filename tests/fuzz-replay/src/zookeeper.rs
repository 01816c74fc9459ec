use tenure_core::Token;
use tenure_dialects::zookeeper::{LockPath, fence, first, leader, survey};

/// Arbitrary node names, node data and server descriptions.
pub(crate) fn target(bytes: &[u8]) {
    let text = String::from_utf8_lossy(bytes);
    let _ = (survey::opened(bytes), survey::tick(&text), survey::version(&text));
    assert!(survey::voters(&text) <= text.lines().count());

    let mut names: Vec<_> = text.lines().collect();
    let holder = first(&names);
    assert!(holder.is_none_or(|holder| names.contains(&holder)));
    names.reverse();
    assert_eq!(first(&names).is_some(), holder.is_some());
    let _ = leader::latch(holder.unwrap_or_default(), bytes, 34);

    if let Some((leader, value)) = leader::read(bytes) {
        let written = [leader::heading(leader).as_bytes(), value].concat();
        assert_eq!(leader::read(&written), Some((leader, value)));
    }
    let _ = fence::judge(Some(bytes), Token::MIN);

    let path = LockPath::of(bytes);
    let parts = path.as_str().strip_prefix('/').expect("an absolute path").split('/');
    let is_valid =
        |part: &str| !matches!(part, "" | "." | "..") && !part.contains(char::is_control);
    assert!(bytes.is_empty() || { parts }.all(is_valid), "{}", path.as_str());
}
