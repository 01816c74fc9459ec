// Checks the arguments that every form of `fenced` has.
import { refuseGenerator } from "../manager/run-under.js";
import type { Micros } from "../base/vocabulary.js";
import { type Client, clientOf } from "./clients.js";
import type { FencedOptions } from "../lease/types.js";

/** @internal */
export type Block = (transaction: unknown, lease?: unknown) => unknown;

/** @internal */
export interface Arguments {
  readonly database: unknown;
  readonly options: object;
  readonly block: Block;
}

/** How a call runs its transactions. @internal */
export interface Settings {
  readonly client: Client;
  readonly timeout: Micros | undefined;
  readonly idleTimeout: Micros | undefined;
}

/** Splits `database, [options], block`. `leading` names the arguments before those, for the message. @internal */
export function toArguments(args: unknown[], leading = ""): Arguments {
  const [database, options = {}, block] = args.length === 2 ? [args[0], undefined, args[1]] : args;
  if (typeof block !== "function" || typeof options !== "object" || options === null) {
    throw new TypeError(`call fenced(${leading}database, block) or fenced(${leading}database, options, block)`);
  }
  refuseGenerator(block);

  return { database, options, block: block as Block };
}

/** `otherOptions` names the options that the caller reads itself. @internal */
export function toSettings({ database, options }: Arguments, otherOptions: readonly string[] = []): Settings {
  const { timeout, idleTimeout, transaction, ...others } = options as FencedOptions;
  const unknown = Object.keys(others).find((name) => !otherOptions.includes(name));
  if (unknown) {
    throw new TypeError(`fenced() has no option "${unknown}": put the client's own options into \`transaction\``);
  }
  if (timeout !== undefined && !(typeof timeout === "number" && timeout >= 0)) {
    throw new RangeError("timeout must be a number of milliseconds, 0 or more");
  }
  if (idleTimeout !== undefined && !(typeof idleTimeout === "number" && idleTimeout > 0)) {
    throw new RangeError("idleTimeout must be a number of milliseconds, more than 0");
  }

  const client = clientOf(database, { idleTimeout, transaction });
  return { client, timeout: toMicros(timeout), idleTimeout: toMicros(idleTimeout) };
}

function toMicros(milliseconds: number | undefined): Micros | undefined {
  return milliseconds === undefined ? undefined : Math.ceil(milliseconds * 1_000);
}
