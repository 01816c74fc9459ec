use core::{
    fmt,
    future::{Future, poll_fn},
    pin::{Pin, pin},
    task::{Context, Poll},
};

use embassy_futures::select::{Either3, select3};
use tenure_core::{Failure, Input, Instant};

use crate::{
    Connect, clock,
    line::{LONGEST_ANSWER, Line},
    slot::{Request, Slot, Want},
};

/// Sends the requests and drives the timers of `N` locks.
///
/// It does not check the server's settings. Run `tenure doctor` against the server for that.
pub struct Runner<'a, const N: usize> {
    slots: &'a [Slot<'a>; N],
    /// Where to look first for a request, so that no lock waits behind a busier one for ever.
    first: usize,
}

impl<'a, const N: usize> Runner<'a, N> {
    pub(crate) const fn new(slots: &'a [Slot<'a>; N]) -> Self {
        Self { slots, first: 0 }
    }

    /// Drives the locks, and never returns. Run it in its own task. It connects when it has a
    /// request to send, and reconnects after an I/O error or a timeout.
    pub async fn run(&mut self, mut server: impl Connect) -> ! {
        let mut buffer = [0; LONGEST_ANSWER];
        loop {
            let (mut slot, mut request) = self.next_request().await;
            let line = {
                let connecting = pin!(async {
                    let connection = server.connect().await.ok_or(Failure::NotSent)?;
                    Line::open(connection, &mut buffer, &request).await
                });
                let connected = self.in_time(request.connect_by(), connecting).await;
                connected.unwrap_or(Err(Failure::NotSent))
            };
            let mut line = match line {
                Ok(line) => line,
                Err(failure) => {
                    slot.handle(request.failed(failure));
                    continue;
                }
            };
            loop {
                let outcome = {
                    let asking = pin!(line.ask(slot.name, request.kind));
                    self.in_time(request.respond_by, asking).await
                };
                let Some(Ok(outcome)) = outcome else {
                    slot.handle(request.failed(Failure::Unknown));
                    break;
                };
                slot.handle(match outcome {
                    Ok(reply) => Input::Reply { op: request.op, reply, as_of: None },
                    Err(trouble) => request.failed(trouble.failure()),
                });
                (slot, request) = self.next_request().await;
            }
        }
    }

    async fn next_request(&mut self) -> (&'a Slot<'a>, Request) {
        let (index, request) = poll_fn(|cx| self.poll(cx, true)).await;
        self.first = index + 1;
        (&self.slots[index], request)
    }

    /// Works until `end` at the latest. Meanwhile the holders are told what concerns them.
    async fn in_time<T>(&self, end: Instant, work: Pin<&mut impl Future<Output = T>>) -> Option<T> {
        let telling = poll_fn(|cx| self.poll(cx, false));
        match select3(work, clock::alarm(end), telling).await {
            Either3::First(done) => Some(done),
            Either3::Second(()) | Either3::Third(_) => None,
        }
    }

    /// Finds a request, if the line is free for one, and else comes back when the first machine wants it.
    fn poll(&self, cx: &mut Context<'_>, line_is_free: bool) -> Poll<(usize, Request)> {
        let mut first_due = None;
        for index in (self.first..self.first + N).map(|index| index % N) {
            match self.slots[index].poll(cx, line_is_free) {
                Want::Request(request) => return Poll::Ready((index, request)),
                Want::Wait(due) => first_due = first_due.into_iter().chain(due).min(),
            }
        }
        if let Some(due) = first_due {
            clock::wake_at(cx, due);
        }
        Poll::Pending
    }
}

impl<const N: usize> fmt::Debug for Runner<'_, N> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Runner").finish_non_exhaustive()
    }
}
