// Connects to the first address of a name that answers. Node's own `autoSelectFamily` abandons an address after 500 ms,
// so it cannot reach a distant server whose last address is dead.
import type { Socket } from "node:net";

import { builtin, isNode } from "../builtin.js";
import { networkError } from "../failures.js";
import { STAGGER } from "../timeouts.js";
import type { Endpoint } from "./address.js";

export interface Dialer {
  /** Starts one attempt, which calls `ready` after its handshake. */
  open(target: Endpoint["target"], ready: () => void): Socket;
  connected(socket: Socket): void;
  failed(error: unknown): void;
}

/** Returns a function that ends the attempts that have not won. Call it also after `failed`. */
export function dial(target: Endpoint["target"], { open, connected, failed }: Dialer): () => void {
  const attempts = new Set<Socket>();
  let untried = [target];
  let timer: ReturnType<typeof setTimeout> | undefined;
  let isOver = false;

  function end(): void {
    isOver = true;
    clearTimeout(timer);
    for (const socket of attempts) socket.destroy();
  }

  function tryNext(): void {
    clearTimeout(timer);
    if (untried.length > 1) timer = setTimeout(tryNext, STAGGER);
    try {
      const socket = open(untried.shift()!, () => {
        if (isOver) return;
        attempts.delete(socket);
        end();
        connected(socket);
      });
      attempts.add(socket);
      socket.on("error", (error) => drop(socket, error));
      socket.on("close", () => drop(socket, new Error("the connection was closed")));
    } catch (error) {
      failed(error);
    }
  }

  function drop(socket: Socket, error: Error): void {
    if (isOver || !attempts.delete(socket)) return;
    socket.destroy();
    // A dead address must not hide what is wrong with a certificate.
    if (attempts.size + untried.length === 0 || networkError("", error, false, []).kind === "tls") failed(error);
    else if (untried.length > 0) tryNext();
  }

  // Other runtimes get the name: Deno's permissions and a Worker's routing depend on it.
  if ("host" in target && isNode()) {
    const { lookup, ADDRCONFIG } = builtin("node:dns");
    // These are the hints of `net.connect`.
    lookup(target.host, { all: true, hints: process.platform === "win32" ? 0 : ADDRCONFIG }, (error, found) => {
      if (isOver) return;
      if (error) return failed(error);
      untried = found.map(({ address }) => ({ ...target, host: address }));
      tryNext();
    });
  } else {
    tryNext();
  }
  return end;
}
