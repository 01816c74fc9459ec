/// Implements `Store` for a newtype by forwarding every method to its field `0`. The calling crate
/// must depend on `tenure-store`.
#[macro_export]
macro_rules! delegate_sql_store {
    ($newtype:ty) => {
        impl ::tenure_store::Store for $newtype {
            ::tenure_store::forward_store!(self.0);
        }
    };
}
