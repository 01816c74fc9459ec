//! Processes that use the same servers, each by a way of its own, and what becomes of them.

use std::{os::fd::OwnedFd, process::Stdio, sync::Arc};

use anyhow::{Context as _, Result, bail};
use rustix::process::{Pid, PidfdFlags, Signal, pidfd_open, pidfd_send_signal};
use tenure_servers::{Proxy, Server};
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    process::{Child, Command},
    task::{JoinHandle, block_in_place},
    time::{sleep, timeout},
};

use crate::{
    faults::Fault,
    log::{Log, now},
    stores::{SLACK, TERM},
};

pub(crate) struct Crew {
    pub(crate) servers: Vec<Server>,
    /// A worker's own way to each server.
    pub(crate) proxies: Vec<Vec<Proxy>>,
    pub(crate) workers: Vec<Worker>,
    hire: Hire,
    hired: usize,
    /// What they write to their standard outputs.
    pub(crate) log: Arc<Log>,
    listening: Vec<JoinHandle<()>>,
    pub(crate) suffered: Vec<(u64, Fault)>,
}

/// What to run for a worker that finds its servers at these ports, and is the so-manieth.
type Hire = Box<dyn Fn(&[u16], usize) -> Result<Command> + Send + Sync>;

pub(crate) struct Worker {
    pub(crate) process: Child,
    /// Names this process and never another one.
    handle: Arc<OwnedFd>,
}

impl Worker {
    pub(crate) fn signal(&self, signal: Signal) {
        // One that has ended needs none.
        let _ = pidfd_send_signal(&self.handle, signal);
    }

    /// Fails if it had ended by itself, which none should.
    fn kill(&mut self) -> Result<()> {
        if let Some(status) = self.process.try_wait()? {
            bail!("a worker ended by itself: {status}");
        }
        Ok(self.process.start_kill()?)
    }
}

impl Crew {
    pub(crate) async fn of(size: usize, servers: Vec<Server>, hire: Hire) -> Result<Self> {
        let mut crew = Self {
            servers,
            proxies: Vec::new(),
            workers: Vec::new(),
            hire,
            hired: 0,
            log: Arc::default(),
            listening: Vec::new(),
            suffered: Vec::new(),
        };
        for place in 0..size {
            let mut proxies = Vec::new();
            for server in &crew.servers {
                proxies.push(Proxy::start(server.port()).await?);
            }
            crew.proxies.push(proxies);
            let worker = crew.hire(place)?;
            crew.workers.push(worker);
        }
        Ok(crew)
    }

    /// A process for this place.
    fn hire(&mut self, place: usize) -> Result<Worker> {
        self.hired += 1;
        let ports: Vec<_> = self.proxies[place].iter().map(Proxy::port).collect();
        let mut command = (self.hire)(&ports, self.hired)?;
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true);
        let mut process = command.spawn()?;
        let pid =
            process.id().and_then(|pid| Pid::from_raw(pid.cast_signed())).context("it ended")?;
        let handle = Arc::new(pidfd_open(pid, PidfdFlags::empty())?);
        let mut lines = BufReader::new(process.stdout.take().context("no output")?).lines();
        let log = Arc::clone(&self.log);
        self.listening.push(tokio::spawn(async move {
            while let Ok(Some(line)) = lines.next_line().await {
                // A line that a kill cut short says nothing.
                if let Ok(event) = line.parse() {
                    log.add(place, event);
                }
            }
        }));
        Ok(Worker { process, handle })
    }

    /// Has this happen now. What a worker suffers for a time ends by itself; a server is back on return.
    pub(crate) async fn suffer(&mut self, fault: Fault) -> Result<()> {
        self.suffered.push((now(), fault));
        match fault {
            Fault::Stop { worker, time } => {
                let handle = Arc::clone(&self.workers[worker].handle);
                self.workers[worker].signal(Signal::STOP);
                tokio::spawn(async move {
                    sleep(time).await;
                    let _ = pidfd_send_signal(&handle, Signal::CONT);
                });
            }
            Fault::Kill { worker } => {
                self.workers[worker].kill()?;
                self.workers[worker].process.wait().await?;
                self.workers[worker] = self.hire(worker)?;
            }
            Fault::Cut { worker } => self.proxies[worker].iter().for_each(Proxy::cut),
            Fault::Delay { worker, time } => {
                for proxy in self.proxies[worker].clone() {
                    proxy.hold(true);
                    tokio::spawn(async move {
                        sleep(time).await;
                        proxy.hold(false);
                    });
                }
            }
            Fault::HalfOpen { worker, time } => {
                for proxy in self.proxies[worker].clone() {
                    proxy.swallow(true);
                    tokio::spawn(async move {
                        sleep(time).await;
                        proxy.swallow(false);
                        // What was lost on the way does not come any more.
                        proxy.cut();
                    });
                }
            }
            Fault::Freeze { server, time } => {
                self.servers[server].freeze();
                sleep(time).await;
                self.servers[server].thaw();
            }
            Fault::Restart { server } => block_in_place(|| self.servers[server].restart())?,
            Fault::Flush | Fault::Failover => bail!("{fault} applies only to Redis"),
        }
        Ok(())
    }

    /// Ends the trouble.
    pub(crate) fn recover(&self) {
        for proxy in self.proxies.iter().flatten() {
            proxy.swallow(false);
            proxy.hold(false);
            proxy.cut();
        }
        self.workers.iter().for_each(|worker| worker.signal(Signal::CONT));
    }

    /// Kills all workers where they are, and hears them out. When the last was dead.
    pub(crate) async fn dismiss(&mut self) -> Result<u64> {
        for worker in &mut self.workers {
            worker.kill()?;
        }
        for worker in &mut self.workers {
            worker.process.wait().await?;
        }
        let killed = now();
        let hear = async {
            for listening in &mut self.listening {
                listening.await?;
            }
            anyhow::Ok(())
        };
        // What a worker started may outlive it and its term. The judge must hear of that, not wait.
        timeout(TERM + SLACK, hear).await.unwrap_or(Ok(()))?;
        self.listening.drain(..).for_each(|listening| listening.abort());
        Ok(killed)
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::pause;

    use super::*;
    use crate::log::Act;

    /// A worker that is this script.
    async fn crew(script: &'static str) -> Crew {
        let hire = move |_: &[u16], _: usize| {
            let mut command = Command::new("sh");
            command.args(["-c", script]);
            Ok(command)
        };
        Crew::of(1, Vec::new(), Box::new(hire)).await.expect("a shell")
    }

    #[tokio::test]
    async fn a_worker_that_ended_by_itself_is_found() {
        let mut crew = crew("exit 101").await;
        crew.workers[0].process.wait().await.expect("its end");
        let killed = crew.suffer(Fault::Kill { worker: 0 }).await.map(|()| 0);
        for outcome in [killed, crew.dismiss().await] {
            let found = outcome.expect_err("it had ended").to_string();
            assert!(found.contains("by itself: exit status: 101"), "{found}");
        }
    }

    #[tokio::test]
    async fn what_outlives_a_worker_is_not_heard_to_its_end() {
        let orphan = "{ for _ in $(seq 2000); do echo '1 Writes - 7.1' || exit; sleep 0.01; done
                        echo '2 Ends - 7.1'; } & wait";
        let mut crew = crew(orphan).await;
        crew.log.until(0, "it spoke", |_, _| true).await.expect("an orphan to be");
        // From here on a time-out is over as soon as there is nothing else to do.
        pause();
        crew.dismiss().await.expect("the worker's end");
        assert!(crew.log.events().iter().all(|(_, event)| event.act != Act::Ends));
    }
}
