//! The safety rules. They depend only on the events, and hold in every scenario.
//!
//! The tested program works in *steps* of 10 ms, and prints `step NAME TOKEN` for each. It prints
//! `stop NAME TOKEN` when it ends the work early. The judge compares these lines with the grants
//! and renewals that Redis gave the program.

mod lease;
mod nonces;
#[cfg(test)]
mod tests;

use std::collections::HashMap;

pub(crate) use self::lease::{Lease, SHORTEST_GRACE};
use self::nonces::Nonces;
use crate::{
    event::{Event, Millis, ProcessId, Request, Verb},
    failure::{Mistake, Outcome},
};

/// Follows the events of one scenario, and fails at the first one that breaks a rule.
pub(crate) struct Judge {
    ttl: Millis,
    /// The likely reason in this scenario for work after an expiry.
    suspect: Mistake,
    nonces: Nonces,
    /// Whether any process has connected to Redis.
    pub(crate) has_connected: bool,
    pub(crate) leases: Vec<Lease>,
    /// The last request of each process.
    pub(crate) last_requests: HashMap<ProcessId, Request>,
}

impl Judge {
    pub(crate) fn new(ttl: Millis, suspect: Mistake) -> Self {
        Self {
            ttl,
            suspect,
            nonces: Nonces::default(),
            has_connected: false,
            leases: Vec::new(),
            last_requests: HashMap::new(),
        }
    }

    /// Returns how many steps the contract asks for under each lock. At 10 ms each, they take two
    /// TTLs.
    pub(crate) const fn required_steps(&self) -> u64 {
        self.ttl / 5
    }

    /// Returns whether the process has taken all steps for this lock, give or take one. It may have
    /// begun them under an earlier lease.
    pub(crate) fn is_complete(&self, lease: &Lease) -> bool {
        let is_same_lock =
            |other: &&Lease| other.process == lease.process && other.name == lease.name;
        let steps: u64 = self.leases.iter().filter(is_same_lock).map(|other| other.steps).sum();
        steps + 1 >= self.required_steps()
    }

    /// Returns whether work has begun under the lease, and has not been seen to end.
    pub(crate) fn is_working(&self, lease: &Lease) -> bool {
        lease.steps > 0 && lease.stopped.is_none() && !lease.has_exited && !self.is_complete(lease)
    }

    /// Judges an event that was observed no later than `now`. A reply is delivered after `now`.
    pub(crate) fn observe(&mut self, now: Millis, process: ProcessId, event: Event) -> Outcome {
        match event {
            Event::Step { name, token, not_before } => match self.find(process, &name, token) {
                Some(lease) => self.step(lease, not_before, now)?,
                None => self.step_without_grant(process, &name, token)?,
            },
            Event::Stop { name, token } => {
                if let Some(lease) = self.find(process, &name, token) {
                    self.leases[lease].stopped.get_or_insert(now);
                }
            }
            Event::Sent { request, .. } => self.sent(process, request)?,
            Event::Replied { request, reply, .. } => self.replied(now, process, request, &reply),
            Event::Malformed(line) => self.malformed(process, &line)?,
            Event::Desynchronised(number) => Mistake::KeptConnection.found(format!(
                "process {process} treated connection #{number} as new, although a reply on it \
                 was outstanding"
            ))?,
            Event::Exited(_) => self.exited(process)?,
            Event::Connected(_) => self.has_connected = true,
            Event::Output(_) | Event::Disconnected(_) => {}
        }
        Ok(())
    }

    pub(crate) fn missing_stop(&self, lease: &Lease) -> Outcome {
        let who = lease.describe();
        let steps = lease.steps;
        let work = self.required_steps();
        Mistake::IgnoredStop.found(format!(
            "missing stop: {who} took {steps} of {work} steps and printed no `stop`"
        ))
    }

    /// Returns the index of a lease in `leases`.
    fn find(&self, process: ProcessId, name: &str, token: u64) -> Option<usize> {
        self.leases.iter().position(|lease| {
            lease.process == process && lease.name == name && lease.token == token
        })
    }

    /// Judges a step under the lease at `index`.
    fn step(&mut self, index: usize, not_before: Millis, now: Millis) -> Outcome {
        self.leases[index].count_step(not_before, now)?;
        let is_overrun = self.leases[index].detect_overrun(not_before, now);
        let lease = &self.leases[index];
        if lease.steps > 2 * self.required_steps() {
            return Mistake::Contract.found(format!(
                "{} did not end its work after {} steps",
                lease.describe(),
                self.required_steps()
            ));
        }
        if !is_overrun {
            return Ok(());
        }

        // A lock also sends a release by itself, when its deadline has passed. So a release counts
        // as early only if more than a quarter of the TTL was left.
        let (mistake, ending) = match lease.released {
            Some(at) if at + self.ttl / 4 < lease.expires => {
                (Mistake::EarlyRelease, "was released")
            }
            _ => (self.suspect, "ended"),
        };
        let next = self.leases.iter().find(|it| it.name == lease.name && it.token > lease.token);
        let next = match next {
            Some(next) => format!("process {} got the lock at {} ms", next.process, next.granted),
            None => "any other process could have had the lock".into(),
        };
        let who = lease.describe();
        let end = lease.end();
        mistake.found(format!(
            "overlap: {who} kept working after its lease {ending} at {end} ms;\n{next}"
        ))
    }

    /// Fails the program for a step whose token was not granted to this process for this lock.
    fn step_without_grant(&self, process: ProcessId, name: &str, token: u64) -> Outcome {
        let step = format!("process {process} printed `step {name} {token}`");
        let Some(owner) = self.leases.iter().find(|it| it.token == token) else {
            self.changed_token(process, name, &token.to_string())?;
            return Mistake::NoGrant.found(format!("{step}, but got no such grant from Redis"));
        };
        let is_mixed_up = owner.process == process && self.suspect == Mistake::KeptConnection;
        let mistake = if is_mixed_up { self.suspect } else { Mistake::NoGrant };
        mistake.found(format!(
            "repeated token: {step}, but that token was granted to process {} for lock {}",
            owner.process, owner.name
        ))
    }

    fn malformed(&self, process: ProcessId, line: &str) -> Outcome {
        if let [_, name, token] = *line.split_whitespace().collect::<Vec<_>>()
            && token.parse::<f64>().is_ok()
        {
            self.changed_token(process, name, token)?;
        }
        Mistake::Contract
            .found(format!("process {process} printed `{line}` instead of `step NAME TOKEN`"))
    }

    /// Fails if the process was granted the lock, and so must have printed its token wrongly.
    fn changed_token(&self, process: ProcessId, name: &str, printed: &str) -> Outcome {
        let lease = self.leases.iter().rfind(|it| it.process == process && it.name == name);
        let Some(lease) = lease else { return Ok(()) };
        Mistake::NarrowToken.found(format!("{} printed the token {printed}", lease.describe()))
    }

    fn sent(&mut self, process: ProcessId, request: Request) -> Outcome {
        let Request { verb, name, nonce, ttl, seen } = &request;
        if let Some(ttl) = ttl.filter(|ttl| *ttl != self.ttl) {
            let is_scaled = ttl <= self.ttl / 1_000 || ttl >= self.ttl * 1_000;
            let mistake = if is_scaled { Mistake::Units } else { Mistake::Contract };
            return mistake.found(format!(
                "process {process} asked Redis for a TTL of {ttl} ms instead of {} ms",
                self.ttl
            ));
        }
        if *verb == Verb::Acquire {
            self.nonces.add(process, name, nonce)?;
        }
        if *verb == Verb::Renew
            && self.suspect == Mistake::KeptConnection
            && self.lease_of(&request).is_none()
        {
            return self.suspect.found(format!(
                "process {process} renewed lock {name}, but its acquire had not been granted"
            ));
        }
        if *verb == Verb::Release
            && let Some(lease) = self.lease_of(&request)
        {
            lease.released.get_or_insert(*seen);
        }
        self.last_requests.insert(process, request);
        Ok(())
    }

    fn replied(&mut self, now: Millis, process: ProcessId, request: Request, reply: &str) {
        let expires = request.seen + self.ttl;
        if reply == "renewed"
            && let Some(lease) = self.lease_of(&request)
        {
            lease.renew(now, expires);
        } else if let Some(Ok(token)) = reply.strip_prefix("granted ").map(str::parse)
            && self.find(process, &request.name, token).is_none()
        {
            self.leases.push(Lease {
                process,
                name: request.name,
                token,
                nonce: request.nonce,
                granted: now,
                expires,
                ..Lease::default()
            });
        }
    }

    fn lease_of(&mut self, request: &Request) -> Option<&mut Lease> {
        self.leases.iter_mut().rfind(|it| it.nonce == request.nonce && it.name == request.name)
    }

    /// Fails if the process exited during its work without a `stop`. That is allowed if it uses
    /// several locks, because a stop or a denial of another lock may have ended it.
    fn exited(&mut self, process: ProcessId) -> Outcome {
        let working = self.leases.iter().find(|it| it.process == process && self.is_working(it));
        if let Some(lease) = working
            && self.nonces.is_only_lock_of(process, &lease.name)
        {
            return self.missing_stop(lease);
        }

        for lease in &mut self.leases {
            if lease.process == process {
                lease.has_exited = true;
            }
        }
        Ok(())
    }
}
