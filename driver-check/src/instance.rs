//! One process of the program, with its own proxy.

use std::{ffi::OsString, io};

use tenure_proxy::{Proxy, Tap};
use tokio::sync::mpsc::UnboundedReceiver;

use crate::{
    event::{Event, Millis, ProcessId},
    link::Link,
    process::Process,
};

pub(crate) struct Instance {
    pub(crate) id: ProcessId,
    pub(crate) process: Process,
    pub(crate) proxy: Proxy,
    /// The process's open connections to Redis.
    pub(crate) links: Vec<Link>,
    /// Whether replies to lock requests are held back.
    pub(crate) withhold: bool,
    pub(crate) exited: Option<Millis>,
    /// Receives each new connection from the proxy.
    taps: UnboundedReceiver<Tap>,
    /// How many connections the process has opened.
    connections: usize,
    /// Everything that the process printed before this time has been read.
    read_until: Millis,
}

impl Instance {
    /// Runs `program` with the proxy's port and `args`.
    pub(crate) fn start(
        id: ProcessId,
        proxy: Proxy,
        program: &[OsString],
        args: &str,
    ) -> io::Result<Self> {
        let args = format!("{} {args}", proxy.port());
        Ok(Self {
            id,
            taps: proxy.tap(),
            process: Process::start(
                program.iter().cloned().chain(args.split(' ').map(Into::into)),
            )?,
            proxy,
            links: Vec::new(),
            withhold: false,
            exited: None,
            connections: 0,
            read_until: 0,
        })
    }

    pub(crate) const fn is_starting(&self) -> bool {
        self.connections == 0 && self.exited.is_none()
    }

    /// Closes the process's connections, and lets new ones work.
    pub(crate) fn cut(&mut self) {
        self.proxy.cut();
        self.proxy.swallow(false);
        self.links.clear();
    }

    /// Returns what the process has done since the last call. Read `now` after the proxy last
    /// forwarded data, so that no event is later than it.
    pub(crate) fn poll(&mut self, now: Millis) -> io::Result<Vec<Event>> {
        if self.exited.is_some() {
            return Ok(Vec::new());
        }
        // The status comes first, so that no output is missed.
        let status = self.process.status()?;
        let (lines, is_complete) = self.process.stdout.read()?;
        let mut events: Vec<_> =
            lines.into_iter().map(|line| Event::of_line(line, self.read_until)).collect();
        let (error_lines, _) = self.process.stderr.read()?;
        events.extend(error_lines.into_iter().map(Event::Output));

        while let Ok(tap) = self.taps.try_recv() {
            self.connections += 1;
            self.links.push(Link::new(self.connections, tap));
            events.push(Event::Connected(self.connections));
        }
        self.links.retain_mut(|link| {
            let is_open = link.poll(now, self.withhold, &mut events);
            if !is_open {
                events.push(Event::Disconnected(link.number));
            }
            is_open
        });

        if is_complete {
            self.read_until = now;
            if let Some(status) = status {
                self.exited = Some(now);
                events.push(Event::Exited(status));
            }
        }
        Ok(events)
    }
}
