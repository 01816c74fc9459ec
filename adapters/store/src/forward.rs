//! The one place in which the methods of [`Store`](crate::Store) are forwarded.

/// Writes the methods of a store that wraps another one, inside its `impl Store`. It is not a stable
/// API.
///
/// Most methods of `Store` have a default that turns a feature off, so a wrapper that forgets one
/// still compiles. `forward_store!(self.FIELD)` forwards them all, and so does
/// `forward_store!(**self)` for a pointer.
///
/// Any other wrapper gives a table with a row for each method, in the trait's order. It stops
/// compiling when the trait gains a method. A row's value is one of these:
///
/// | Value | The method |
/// |---|---|
/// | A field | Is forwarded to that field |
/// | `own` | Is written after the table, which `cargo xtask check` verifies |
/// | `default` | Keeps the trait's default, on purpose |
#[doc(hidden)]
#[macro_export]
macro_rules! forward_store {
    (self.$field:tt) => { $crate::forward_store!(@all $field); };
    (**self) => { $crate::forward_store!(@all *); };

    (
        profile: $profile:tt,
        guarantees: $guarantees:tt,
        scope: $scope:tt,
        execute: $execute:tt,
        inspect: $inspect:tt,
        nodes: $nodes:tt,
        fences: $fences:tt,
        leaders: $leaders:tt,
        renewals: $renewals:tt,
        pruner: $pruner:tt,
        shared: $shared:tt,
        permits: $permits:tt,
        instance: $instance:tt,
        admin: $admin:tt,
        tickets: $tickets:tt,
        uses_background_thread: $uses_background_thread:tt,
        is_closed: $is_closed:tt,
        lock_descriptor: $lock_descriptor:tt,
    ) => {
        $crate::forward_store!(@$profile fn profile() -> $crate::Profile);
        $crate::forward_store!(@$guarantees fn guarantees() -> &$crate::Guarantees);
        $crate::forward_store!(@$scope fn scope() -> Option<&str>);
        $crate::forward_store!(
            @$execute fn execute<'a>(call: $crate::Call<'a>) -> $crate::Executing<'a>
        );
        $crate::forward_store!(
            @$inspect fn inspect<'a>(lock: &'a $crate::LockName) -> $crate::Inspecting<'a>
        );
        $crate::forward_store!(@$nodes fn nodes() -> Option<&dyn $crate::Nodes>);
        $crate::forward_store!(@$fences fn fences() -> Option<&dyn $crate::Fences>);
        $crate::forward_store!(@$leaders fn leaders() -> Option<&dyn $crate::Leaders>);
        $crate::forward_store!(
            @$renewals fn renewals() -> Option<::std::sync::Arc<dyn $crate::Renewals>>
        );
        $crate::forward_store!(@$pruner fn pruner() -> Option<&dyn $crate::Pruner>);
        $crate::forward_store!(@$shared fn shared() -> Option<::std::sync::Arc<dyn $crate::Store>>);
        $crate::forward_store!(@$permits fn permits() -> Option<&dyn $crate::Permits>);
        $crate::forward_store!(@$instance fn instance() -> usize);
        $crate::forward_store!(@$admin fn admin() -> Option<&dyn $crate::Admin>);
        $crate::forward_store!(@$tickets fn tickets() -> Option<&dyn $crate::Tickets>);
        $crate::forward_store!(@$uses_background_thread fn uses_background_thread() -> bool);
        $crate::forward_store!(@$is_closed fn is_closed() -> bool);
        #[cfg(unix)]
        $crate::forward_store!(
            @$lock_descriptor fn lock_descriptor(lock: &$crate::LockName)
                -> ::std::result::Result<Option<::std::os::fd::OwnedFd>, $crate::StoreError>
        );
    };

    (@all $to:tt) => {
        $crate::forward_store! {
            profile: $to,
            guarantees: $to,
            scope: $to,
            execute: $to,
            inspect: $to,
            nodes: $to,
            fences: $to,
            leaders: $to,
            renewals: $to,
            pruner: $to,
            shared: $to,
            permits: $to,
            instance: $to,
            admin: $to,
            tickets: $to,
            uses_background_thread: $to,
            is_closed: $to,
            lock_descriptor: $to,
        }
    };

    (@own fn $($signature:tt)*) => {};
    (@default fn $($signature:tt)*) => {};
    (@$to:tt fn $name:ident $(<$life:lifetime>)? ($($argument:ident: $type:ty),*) -> $output:ty) => {
        fn $name $(<$life>)? (&$($life)? self, $($argument: $type),*) -> $output {
            $crate::forward_store!(@inner self $to).$name($($argument),*)
        }
    };

    (@inner $this:ident *) => { (**$this) };
    (@inner $this:ident $field:tt) => { $this.$field };
}
