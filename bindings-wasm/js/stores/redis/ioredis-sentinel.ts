// After a failover, an ioredis client without `failoverDetector` stays on the old primary for about 10 s, where it could
// take locks that others hold on the new one. So Tenure locks through a duplicate that has the option.
import type { ClientAdapter } from "./client.js";
import { type Ioredis, ioredis } from "./ioredis.js";

export function staysOnOldPrimary({ options }: Ioredis): boolean {
  return Boolean(options.sentinels && !options.failoverDetector);
}

/** The duplicate works while `client` is open, and only `client` keeps the process alive. */
export function followingFailovers(client: Ioredis): ClientAdapter {
  // The timer of a retry would keep the process alive, so the next request reconnects instead.
  const duplicate = client.duplicate({
    failoverDetector: true,
    lazyConnect: true,
    retryStrategy: null,
    sentinelRetryStrategy: null,
  });
  unrefSockets(duplicate);
  unrefSentinels(duplicate);

  const disconnect = () => {
    if (duplicate.status !== "end" && duplicate.status !== "wait") duplicate.disconnect();
  };
  client.on("end", disconnect);

  const original = ioredis(client);
  return {
    ...original,
    client: duplicate.on("error", () => {}) as Ioredis,
    send: ioredis(duplicate).send,
    connect() {
      original.connect!();
      const isIdle = duplicate.status === "wait" || duplicate.status === "end";
      if (!isIdle || client.status === "end") return;

      // The application may have changed these since it created its client.
      const { username, password, db } = client.options;
      Object.assign(duplicate.options, { username, password, db: client.condition?.select ?? db });
      duplicate.connect().catch(() => {});
    },
    state() {
      if (client.status === "end") return "closed";
      return duplicate.status === "ready" ? "ready" : "connecting";
    },
    disconnect,
  };
}

/** ioredis has no option for this. Its connector returns each socket before that has connected. */
function unrefSockets({ connector }: Ioredis): void {
  const connect = connector.connect.bind(connector);
  connector.connect = (...args) => {
    const opening = connect(...args);
    opening.then((socket) => socket.unref?.()).catch(() => {});
    return opening;
  };
}

/** The connector creates a client for each Sentinel that it asks or listens to. */
function unrefSentinels({ connector }: Ioredis): void {
  const connectToSentinel = connector.connectToSentinel?.bind(connector);
  if (!connectToSentinel) return;

  connector.connectToSentinel = (endpoint, options) => {
    // Closing a client that has lost its connection would start a timer of 2 s.
    const sentinel = connectToSentinel(endpoint, { ...options, lazyConnect: true, disconnectTimeout: 0 });
    unrefSockets(sentinel);
    sentinel.on("reconnecting", () => sentinel.reconnectTimeout?.unref?.());
    return sentinel;
  };
}
