//! The servers and worker processes of a run, and the injection of faults into them.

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
    stores::{SLACK, TTL},
};

pub(crate) struct Testbed {
    pub(crate) servers: Vec<Server>,
    /// For each worker, its own proxy to each server.
    pub(crate) proxies: Vec<Vec<Proxy>>,
    pub(crate) workers: Vec<Worker>,
    worker_command: WorkerCommand,
    /// The number of workers started so far, including replacements.
    spawned: usize,
    /// The events that the workers have printed.
    pub(crate) log: Arc<Log>,
    /// The tasks that copy each worker's output to the log.
    readers: Vec<JoinHandle<()>>,
    /// The faults injected so far, each with its time.
    pub(crate) faults: Vec<(u64, Fault)>,
}

/// Builds a worker's command from the ports of its proxies and its serial number, counted from 1.
type WorkerCommand = Box<dyn Fn(&[u16], usize) -> Result<Command> + Send + Sync>;

pub(crate) struct Worker {
    pub(crate) process: Child,
    /// A pidfd, which unlike a process ID never comes to refer to another process.
    handle: Arc<OwnedFd>,
}

impl Worker {
    pub(crate) fn signal(&self, signal: Signal) {
        // This fails only if the worker has exited.
        let _ = pidfd_send_signal(&self.handle, signal);
    }

    /// Kills the worker. Fails if it has already exited, which no worker should do.
    fn kill(&mut self) -> Result<()> {
        if let Some(status) = self.process.try_wait()? {
            bail!("a worker ended by itself: {status}");
        }
        Ok(self.process.start_kill()?)
    }
}

impl Testbed {
    /// Starts `size` workers, each with its own proxies to `servers`.
    pub(crate) async fn start(
        size: usize,
        servers: Vec<Server>,
        worker_command: WorkerCommand,
    ) -> Result<Self> {
        let mut testbed = Self {
            servers,
            proxies: Vec::new(),
            workers: Vec::new(),
            worker_command,
            spawned: 0,
            log: Arc::default(),
            readers: Vec::new(),
            faults: Vec::new(),
        };
        for index in 0..size {
            let mut proxies = Vec::new();
            for server in &testbed.servers {
                proxies.push(Proxy::start(server.port()).await?);
            }
            testbed.proxies.push(proxies);
            let worker = testbed.spawn_worker(index)?;
            testbed.workers.push(worker);
        }
        Ok(testbed)
    }

    /// Starts the worker at `index`, and copies its events to the log.
    fn spawn_worker(&mut self, index: usize) -> Result<Worker> {
        self.spawned += 1;
        let ports: Vec<_> = self.proxies[index].iter().map(Proxy::port).collect();
        let mut command = (self.worker_command)(&ports, self.spawned)?;
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).kill_on_drop(true);
        let mut process = command.spawn()?;
        let pid =
            process.id().and_then(|pid| Pid::from_raw(pid.cast_signed())).context("it ended")?;
        let handle = Arc::new(pidfd_open(pid, PidfdFlags::empty())?);

        let mut lines = BufReader::new(process.stdout.take().context("no output")?).lines();
        let log = Arc::clone(&self.log);
        self.readers.push(tokio::spawn(async move {
            while let Ok(Some(line)) = lines.next_line().await {
                // Skip a line that a kill has cut short.
                if let Ok(event) = line.parse() {
                    log.add(index, event);
                }
            }
        }));
        Ok(Worker { process, handle })
    }

    /// Injects `fault`. A worker's fault ends in the background, and a server's before this
    /// returns.
    pub(crate) async fn inject(&mut self, fault: Fault) -> Result<()> {
        self.faults.push((now(), fault));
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
                self.workers[worker] = self.spawn_worker(worker)?;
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
                        // A connection that has lost bytes is unusable.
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

    /// Ends all faults of the workers and their connections.
    pub(crate) fn recover(&self) {
        for proxy in self.proxies.iter().flatten() {
            proxy.swallow(false);
            proxy.hold(false);
            proxy.cut();
        }
        for worker in &self.workers {
            worker.signal(Signal::CONT);
        }
    }

    /// Kills all workers, and reads the rest of their output. Returns the time of the last exit.
    pub(crate) async fn kill_workers(&mut self) -> Result<u64> {
        for worker in &mut self.workers {
            worker.kill()?;
        }
        for worker in &mut self.workers {
            worker.process.wait().await?;
        }
        let killed = now();

        let read_to_end = async {
            for reader in &mut self.readers {
                reader.await?;
            }
            anyhow::Ok(())
        };
        // A worker's child may outlive the worker and its lease. The verdict must report that, so
        // this must not wait for the child to exit.
        timeout(TTL + SLACK, read_to_end).await.unwrap_or(Ok(()))?;
        for reader in self.readers.drain(..) {
            reader.abort();
        }
        Ok(killed)
    }
}

#[cfg(test)]
mod tests {
    use tokio::time::pause;

    use super::*;
    use crate::log::Act;

    /// Starts one worker that runs this shell script.
    async fn testbed(script: &'static str) -> Testbed {
        let worker_command = move |_: &[u16], _: usize| {
            let mut command = Command::new("sh");
            command.args(["-c", script]);
            Ok(command)
        };
        Testbed::start(1, Vec::new(), Box::new(worker_command)).await.expect("a shell")
    }

    #[tokio::test]
    async fn unexpected_worker_exit_is_reported() {
        let mut testbed = testbed("exit 101").await;
        testbed.workers[0].process.wait().await.expect("its end");
        let killed = testbed.inject(Fault::Kill { worker: 0 }).await.map(|()| 0);
        for outcome in [killed, testbed.kill_workers().await] {
            let found = outcome.expect_err("it had ended").to_string();
            assert!(found.contains("by itself: exit status: 101"), "{found}");
        }
    }

    #[tokio::test]
    async fn killing_workers_does_not_wait_for_their_children() {
        let orphan = "{ for _ in $(seq 2000); do echo '1 Writes - 7.1' || exit; sleep 0.01; done
                        echo '2 Ends - 7.1'; } & wait";
        let mut testbed = testbed(orphan).await;
        testbed.log.until(0, "it spoke", |_, _| true).await.expect("an orphan to be");
        // From here on, a timeout fires as soon as the runtime is idle.
        pause();
        testbed.kill_workers().await.expect("the worker's end");
        assert!(testbed.log.events().iter().all(|(_, event)| event.act != Act::Ends));
    }
}
