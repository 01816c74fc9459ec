use std::{sync::Arc, time::Duration};

use futures_util::future::join_all;
use tenure_core::{Reply, RequestKind};
use tenure_dialects::redis::{
    self as dialect, Layout, Namespace,
    renewals::{self as batch, MOST, Step, renew_many},
};
use tenure_store::{Renewal, Renewing, StoreError};

use crate::{
    answer::answer,
    connection::Limits,
    conversation::{self, Route as _},
    failure::dialect_error,
    fallback::Request,
    key_options::{KeyOptions, packed},
    server::Server,
};

/// Renews many locks with one script. It is not for a cluster, where a script's keys must be in one
/// hash slot.
pub(crate) struct Renewals {
    pub(crate) server: Arc<Server>,
    pub(crate) keys: KeyOptions,
}

/// The result of one renewal in a batch, or `None` if it was not executed. It is then sent alone,
/// which also gives the reason.
type Outcome = Option<Result<Reply, StoreError>>;

impl Renewals {
    async fn renew_chunk(
        &self,
        renewals: &[Renewal<'_>],
        time_left: Duration,
    ) -> Vec<Result<Reply, StoreError>> {
        let outcomes = match self.send_batch(renewals, time_left).await {
            Ok(Some(outcomes)) => outcomes,
            Ok(None) => renewals.iter().map(|_| None).collect(),
            Err(error) => return renewals.iter().map(|_| Err(error.clone())).collect(),
        };

        // Send the renewals without an outcome alone, and fill in their results in order.
        let singles = renewals.iter().zip(&outcomes).filter(|(_, outcome)| outcome.is_none());
        let singles = singles.map(|(renewal, _)| self.renew_one(renewal, time_left));
        let mut singles = join_all(singles).await.into_iter();
        outcomes.into_iter().filter_map(|outcome| outcome.or_else(|| singles.next())).collect()
    }

    /// Sends the renewals as one script. Returns `None` if they cannot be sent as a batch.
    async fn send_batch(
        &self,
        renewals: &[Renewal<'_>],
        time_left: Duration,
    ) -> Result<Option<Vec<Outcome>>, StoreError> {
        if renewals.len() < 2 {
            return Ok(None);
        }
        let Ok(namespace) = self.keys.namespace() else { return Ok(None) };
        let mut buffer = Vec::new();
        let Some(entries) = entries(renewals, namespace, &mut buffer) else { return Ok(None) };

        let (mut conversation, mut command) = renew_many(&entries);
        loop {
            // A new connection may lead to a proxy although the first one did not.
            let connection = self.server.get(Some(time_left)).await?;
            if !connection.report.settings.is_single_server() {
                return Ok(None);
            }
            let packed = packed(command.args());
            let request = Request { command: &packed, asking: false, time_left: Some(time_left) };
            let reply = connection.run(request).await?;
            let error = |cause| {
                connection.session.close_if_garbled(cause);
                dialect_error(self.server.address(), cause, Some(&reply))
            };
            match conversation.next(answer(&reply, &mut String::new())) {
                Step::Send(again) => command = again,
                Step::Done(answers) => {
                    let answers = answers.map_err(error)?;
                    let outcome = |index| answers.get(index).map_err(error).transpose();
                    return Ok(Some((0..entries.len()).map(outcome).collect()));
                }
            }
        }
    }

    async fn renew_one(
        &self,
        &Renewal { lock, nonce, term }: &Renewal<'_>,
        time_left: Duration,
    ) -> Result<Reply, StoreError> {
        let request = RequestKind::Renew { nonce, term };
        let start = || dialect::start(Layout::Standalone, lock.as_bytes(), request);
        conversation::run(&*self.server, &self.keys, start, Limits::within(time_left)).await
    }
}

/// Converts the renewals for the dialect, or returns `None` if one is invalid. `buffer` receives
/// the prefixed keys.
fn entries<'a>(
    renewals: &[Renewal<'a>],
    namespace: Namespace<'_>,
    buffer: &'a mut Vec<u8>,
) -> Option<Vec<batch::Renewal<'a>>> {
    let entries = renewals.iter().map(|&Renewal { lock, nonce, term }| {
        batch::Renewal::new(lock.as_bytes(), nonce, term).ok()
    });
    let mut entries = entries.collect::<Option<Vec<_>>>()?;
    buffer.resize(entries.iter().map(|entry| entry.buffer_len(&namespace)).sum(), 0);
    let mut buffer = buffer.as_mut_slice();
    for entry in &mut entries {
        *entry = entry.in_namespace(&namespace, &mut buffer)?;
    }
    Some(entries)
}

impl tenure_store::Renewals for Renewals {
    fn renew<'a>(&'a self, renewals: &'a [Renewal<'a>], time_left: Duration) -> Renewing<'a> {
        Box::pin(async move {
            let chunks = renewals.chunks(MOST).map(|chunk| self.renew_chunk(chunk, time_left));
            join_all(chunks).await.into_iter().flatten().collect()
        })
    }
}
