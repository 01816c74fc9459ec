/// Implements `Fences` and `Leaders` for a store by forwarding to its `TableService`.
macro_rules! delegate_tables {
    ($store:ty, |$this:ident| $tables:expr) => {
        impl tenure_store::Fences for $store {
            fn install<'a>(
                &'a self,
                resource: &'a [u8],
                token: tenure_core::Token,
            ) -> tenure_store::Admitting<'a> {
                let $this = self;
                $tables.install(resource, token)
            }

            fn install_read<'a>(
                &'a self,
                resource: &'a [u8],
                token: tenure_core::ReadToken,
            ) -> tenure_store::Admitting<'a> {
                let $this = self;
                $tables.install_read(resource, token)
            }

            fn admit_read<'a>(
                &'a self,
                resource: &'a [u8],
                token: tenure_core::ReadToken,
            ) -> tenure_store::Admitting<'a> {
                let $this = self;
                $tables.admit_read(resource, token)
            }

            fn reset_period<'a>(
                &'a self,
                lock: &'a tenure_store::LockName,
                expected: tenure_core::Token,
                new: tenure_core::Token,
            ) -> tenure_store::AdminFuture<'a, bool> {
                let $this = self;
                $tables.reset_period(lock, expected, new)
            }
        }

        impl tenure_store::Leaders for $store {
            fn proclaim<'a>(
                &'a self,
                lock: &'a tenure_store::LockName,
                leader: tenure_core::Leader,
                value: &'a [u8],
            ) -> tenure_store::Proclaiming<'a> {
                let $this = self;
                $tables.proclaim(lock, leader, value)
            }

            fn look<'a>(
                &'a self,
                lock: &'a tenure_store::LockName,
            ) -> tenure_store::LeaderFuture<'a> {
                let $this = self;
                $tables.look(lock)
            }
        }
    };
}

pub(crate) use delegate_tables;
