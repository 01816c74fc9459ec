//! Acquires, renews and releases a semaphore's permit with one script.

use futures_util::future::join3;
use redis::Cmd;
use tenure_core::{PermitLease, PermitReply, PermitRequest, RequestKind, Role};
use tenure_dialects::redis::{DialectError, permit::Conversation};
use tenure_store::{Call, PermitFuture, Permits, StoreError};

use crate::{
    answer::answer,
    client::Client,
    connection::Limits,
    conversation::{Received, Route as _},
    failure::dialect_error,
};

impl Permits for Client {
    fn execute_permit<'a>(&'a self, call: Call<'a>, permit: PermitRequest) -> PermitFuture<'a> {
        Box::pin(async move {
            if let RequestKind::Watch { .. } | RequestKind::Unwatch { .. } = call.request {
                let key = self.wakeups.expect_permits(call.lock.as_bytes());
                return Ok(self.watch(&key, call).await?.reply.into());
            }
            let RequestKind::Release { nonce } = call.request else {
                return self.run_permit(call, permit).await;
            };

            // A release also deletes the holder's records, of the slot and of the shared hold.
            let lock = call.lock.as_bytes();
            let forget_slot = async {
                let nonce = PermitLease::slot_nonce(nonce);
                if self.holders.stop(nonce) {
                    let slot = [lock, Role::Slot(permit.first).to_string().as_bytes()].concat();
                    self.holders.forget(&slot, nonce).await;
                }
            };
            let forget_name = async {
                if self.holders.stop(nonce) {
                    self.holders.forget(lock, nonce).await;
                }
            };
            join3(forget_slot, forget_name, self.run_permit(call, permit)).await.2
        })
    }
}

impl Client {
    /// Sends the permit's script, and further commands if the conversation asks for them.
    async fn run_permit(
        &self,
        call: Call<'_>,
        permit: PermitRequest,
    ) -> Result<PermitReply, StoreError> {
        let _admitted = self.admit(&call).await?;
        let not_sent = |error| dialect_error(self.nodes.address(), error, None);
        let namespace = self.keys.namespace().map_err(not_sent)?;
        let mut conversation =
            Conversation::new(namespace, call.lock.as_bytes(), permit).map_err(not_sent)?;
        loop {
            let mut buffer = vec![0; conversation.buffer_len()];
            let mut command = Cmd::new();
            let mut add = |arg: &[u8]| {
                command.arg(arg);
            };
            conversation
                .command(&mut buffer, &mut add)
                .ok_or(DialectError::Unsupported)
                .map_err(not_sent)?;

            let Received { reply, connection } =
                self.nodes.send(&command, Limits::of(&call)).await?;
            if let Some(outcome) = conversation.next(answer(&reply, &mut String::new())) {
                if let Err(error) = outcome {
                    connection.session.close_if_garbled(error);
                }
                return outcome
                    .map_err(|error| dialect_error(self.nodes.address(), error, Some(&reply)));
            }
        }
    }
}
