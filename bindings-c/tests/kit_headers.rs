//! Checks that programs written for a released C kit still compile.
//!
//! Users compile the kit's sources with their program, so its structs need no fixed layout.

use crate::abi;

/// The structs whose fields are all private.
const PRIVATE_STRUCTS: [&str; 2] = ["tenure_lock", "tenure_lock_socket"];

#[test]
fn lock_header_keeps_released_declarations() {
    let declared = public_declarations(include_str!("../kit/include/tenure_lock.h"));
    abi::assert_keeps_released("tenure_lock.h", declared, is_kept);
}

#[test]
fn socket_header_keeps_released_declarations() {
    let declared = public_declarations(include_str!("../kit/include/tenure_lock_socket.h"));
    abi::assert_keeps_released("tenure_lock_socket.h", declared, is_kept);
}

#[test]
fn members_may_be_appended_but_not_removed_or_reordered() {
    let keeps = |old: &str, new: &str| {
        let declared = public_declarations(new);
        public_declarations(old).iter().all(|old| is_kept(old, &declared))
    };

    let options = "typedef struct { int a; int b; } options;";
    assert!(keeps(options, "typedef struct { int a; int b; int c; } options;"));
    assert!(!keeps(options, "typedef struct { int a; } options;"));
    assert!(!keeps(options, "typedef struct { int b; int a; } options;"));
    assert!(!keeps(options, "typedef struct { int a; int b; } other_options;"));

    let status = "typedef enum { A = 0, B = 1 } status;";
    assert!(keeps(status, "typedef enum { A = 0, B = 1, C = 2 } status;"));
    assert!(!keeps(status, "typedef enum { A = 0, B = 10 } status;"));

    let private = "typedef struct { int a; } tenure_lock;";
    assert!(keeps(private, "typedef struct { char b; } tenure_lock;"));
}

/// Returns a header's declarations without private fields, and with a comma after each enum value.
fn public_declarations(header: &str) -> Vec<String> {
    let normalise = |declaration: String| {
        let Some((members, name)) = declaration.split_once(" } ") else { return declaration };
        if PRIVATE_STRUCTS.contains(&name.trim_end_matches(';')) {
            format!("typedef struct {{ }} {name}")
        } else if members.starts_with("typedef enum") {
            format!("{}, }} {name}", members.trim_end_matches(','))
        } else {
            declaration
        }
    };
    abi::declarations(header).into_iter().map(normalise).collect()
}

/// Returns whether the declaration `old` still exists. A struct or an enum may gain members at its
/// end.
fn is_kept(old: &str, declared: &[String]) -> bool {
    match old.split_once('}') {
        Some((members, name)) => {
            declared.iter().any(|new| new.starts_with(members) && new.ends_with(name))
        }
        None => declared.iter().any(|new| new == old),
    }
}
