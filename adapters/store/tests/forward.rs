//! Checks that `forward_store!` knows every method of `Store`. The compiler then checks the wrappers.

/// Returns the name after each `fn` in `source`, except in comments and macro patterns.
fn method_names(source: &str) -> Vec<&str> {
    let code = source.lines().filter(|line| !line.trim_start().starts_with("//"));
    let signatures = code.filter_map(|line| Some(line.split_once(" fn ")?.1));
    let names = signatures.filter_map(|signature| signature.split(['(', '<']).next());
    names.filter(|name| !name.starts_with('$')).collect()
}

#[test]
fn the_macro_forwards_every_method_of_the_trait() {
    let (_, rest) = include_str!("../src/store.rs").split_once("pub trait Store:").unwrap();
    let (definition, _) = rest.split_once("\n}").unwrap();
    let declared = method_names(definition);
    assert!(declared.contains(&"execute"), "{declared:?}");

    let forwarded = method_names(include_str!("../src/forward.rs"));
    assert_eq!(forwarded, declared, "give each method of `Store` its rows in src/forward.rs");
}
