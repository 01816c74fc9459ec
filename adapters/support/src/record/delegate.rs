/// Implements `Store` for a tuple struct around an `Arc` of a [`RecordStore`](crate::record::RecordStore),
/// which keeps the backend's type private. The calling crate must depend on `tenure-store`.
/// Further methods of `Store`, which a `RecordStore` lacks, may follow the type.
#[macro_export]
macro_rules! delegate_record_store {
    ($store:ty) => {
        impl ::tenure_store::Store for $store {
            ::tenure_store::forward_store!(self.0);
        }
    };
    ($store:ty $(, $method:item)+) => {
        const _: () = {
            #[allow(unused_imports, reason = "the caller's methods may use these names")]
            use tenure_store::{
                Admin, Call, Executing, Fences, Guarantees, Inspecting, Leaders, LockName, Profile,
                Store,
            };

            impl Store for $store {
                ::tenure_store::forward_store! {
                    profile: 0,
                    guarantees: 0,
                    scope: 0,
                    execute: 0,
                    inspect: 0,
                    nodes: own,
                    fences: 0,
                    leaders: 0,
                    renewals: own,
                    pruner: own,
                    shared: own,
                    permits: own,
                    instance: 0,
                    admin: 0,
                    tickets: own,
                    uses_background_thread: own,
                    is_closed: own,
                    lock_descriptor: own,
                }

                $($method)+
            }
        };
    };
}
