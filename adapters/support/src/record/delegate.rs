/// Implements `Store` for a tuple struct around an `Arc` of a [`RecordStore`](crate::record::RecordStore),
/// which keeps the backend's type private. The calling crate must depend on `tenure-store`.
/// Further methods of `Store` may follow the type.
#[macro_export]
macro_rules! delegate_record_store {
    ($store:ty $(, $method:item)*) => {
        const _: () = {
            use tenure_store::{
                Admin, Call, Executing, Fences, Guarantees, Inspecting, Leaders, LockName, Profile,
                Store,
            };

            impl Store for $store {
                fn profile(&self) -> Profile {
                    self.0.profile()
                }

                fn guarantees(&self) -> &Guarantees {
                    self.0.guarantees()
                }

                fn scope(&self) -> Option<&str> {
                    self.0.scope()
                }

                fn instance(&self) -> usize {
                    self.0.instance()
                }

                fn execute<'a>(&'a self, call: Call<'a>) -> Executing<'a> {
                    self.0.execute(call)
                }

                fn inspect<'a>(&'a self, lock: &'a LockName) -> Inspecting<'a> {
                    self.0.inspect(lock)
                }

                fn fences(&self) -> Option<&dyn Fences> {
                    self.0.fences()
                }

                fn leaders(&self) -> Option<&dyn Leaders> {
                    self.0.leaders()
                }

                fn admin(&self) -> Option<&dyn Admin> {
                    self.0.admin()
                }

                $($method)*
            }
        };
    };
}
