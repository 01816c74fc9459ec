/// Implements `Store` for a newtype by forwarding every method to its field `0`. The calling crate
/// must depend on `tenure-store`.
#[macro_export]
macro_rules! delegate_sql_store {
    ($newtype:ty) => {
        impl ::tenure_store::Store for $newtype {
            fn profile(&self) -> ::tenure_store::Profile {
                self.0.profile()
            }

            fn guarantees(&self) -> &::tenure_store::Guarantees {
                self.0.guarantees()
            }

            fn scope(&self) -> Option<&str> {
                self.0.scope()
            }

            fn instance(&self) -> usize {
                self.0.instance()
            }

            fn execute<'a>(
                &'a self,
                call: ::tenure_store::Call<'a>,
            ) -> ::tenure_store::Executing<'a> {
                self.0.execute(call)
            }

            fn inspect<'a>(
                &'a self,
                lock: &'a ::tenure_store::LockName,
            ) -> ::tenure_store::Inspecting<'a> {
                self.0.inspect(lock)
            }

            fn fences(&self) -> Option<&dyn ::tenure_store::Fences> {
                self.0.fences()
            }

            fn leaders(&self) -> Option<&dyn ::tenure_store::Leaders> {
                self.0.leaders()
            }

            fn renewals(&self) -> Option<::std::sync::Arc<dyn ::tenure_store::Renewals>> {
                self.0.renewals()
            }

            fn pruner(&self) -> Option<&dyn ::tenure_store::Pruner> {
                self.0.pruner()
            }

            fn shared(&self) -> Option<::std::sync::Arc<dyn ::tenure_store::Store>> {
                self.0.shared()
            }

            fn permits(&self) -> Option<&dyn ::tenure_store::Permits> {
                self.0.permits()
            }

            fn tickets(&self) -> Option<&dyn ::tenure_store::Tickets> {
                self.0.tickets()
            }

            fn admin(&self) -> Option<&dyn ::tenure_store::Admin> {
                self.0.admin()
            }
        }
    };
}
