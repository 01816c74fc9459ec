//! Fuzzes the suffixes of derived lock names. A lock's turnstile, for example, is named by its
//! *owner's* name and the suffix of `Role::Turnstile`.

use tenure_core::Role;

/// Checks that `Role::split` and appending a role's suffix are inverses, for any name.
pub(crate) fn target(name: &[u8]) {
    let join = |owner: &[u8], role: Role| [owner, role.to_string().as_bytes()].concat();
    let (owner, role) = Role::split(name);
    assert_eq!(join(owner, role), name);
    assert_eq!(owner.is_empty(), name.is_empty());

    let Some(&number) = name.first() else { return };
    for role in [Role::Turnstile, Role::Done, Role::Slot(number.into()), Role::Queue(number.into())]
    {
        assert_eq!(Role::split(&join(name, role)), (name, role));
    }
}
