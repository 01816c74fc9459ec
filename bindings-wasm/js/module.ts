// The WebAssembly module: one instance, which keeps nothing between two calls.
import { type Codec, Reader, Writer } from "./codec.js";

/** What the module exports: see bindings-wasm/src. */
export interface Exports {
  memory: WebAssembly.Memory;
  arguments(): number;
  result(): number;
  exchange_length(): number;
  machine(): number;
  machine_length(kind: number): number;
  default_config(): number;
  machine_new(kind: number, length: number): number;
  machine_handle(kind: number, now: number, length: number): void;
  machine_poll(kind: number): number;
  machine_held(kind: number, now: number): number;
  machine_remember(kind: number, length: number): void;
  fence_offer(length: number): number;
  redis_rest(length: number): number;
  redis_resp(length: number): number;
  redis_leader_rest(length: number): number;
  redis_leader_resp(length: number): number;
  resp_length(length: number): number;
  etcd_gateway(length: number): number;
  azure_blob(length: number): number;
  azure_fence(length: number): number;
  redis_rest_settings(length: number): number;
  redis_resp_settings(length: number): number;
  etcd_settings(length: number): number;
  azure_settings(length: number): number;
}

export class Module {
  #source: (() => WebAssembly.Module) | undefined;
  #exports: Exports | undefined;

  /** Says where the module comes from. It is compiled when it is first needed. */
  provide(source: () => WebAssembly.Module): void {
    this.#source ??= source;
  }

  get exports(): Exports {
    if (!this.#exports) {
      if (!this.#source) {
        throw new Error(
          'Tenure has no WebAssembly module yet: call init() first, or import "tenure" instead of "tenure/slim"',
        );
      }
      const { exports } = new WebAssembly.Instance(this.#source());
      const guarded = Object.entries(exports).map(([name, value]) => [name, this.#guarded(value)]);
      this.#exports = Object.fromEntries(guarded) as Exports;
    }
    return this.#exports;
  }

  /** A trap leaves the stack as it was: the next call goes to a new instance. */
  #guarded(value: WebAssembly.ExportValue): WebAssembly.ExportValue {
    if (typeof value !== "function") return value;
    return (...given: number[]) => {
      try {
        return value(...given);
      } catch (error) {
        this.#exports = undefined;
        throw error;
      }
    };
  }

  /** Writes arguments, each with its codec, and says how long they are. */
  write<All extends unknown[]>(...all: { [K in keyof All]: [Codec<All[K]>, All[K]] }): number {
    const writer = new Writer(this.#area(this.exports.arguments()));
    for (const [codec, value] of all) codec.write(writer, value);
    return writer.length;
  }

  /** Reads a result of this length. */
  read<T>(codec: Codec<T>, length: number): T {
    return codec.read(new Reader(this.#area(this.exports.result()).subarray(0, length)));
  }

  #area(start: number): Uint8Array {
    return new Uint8Array(this.exports.memory.buffer, start, this.exports.exchange_length());
  }
}

/** Decodes and compiles a module that is part of the JavaScript. */
export function embedded(base64: string): () => WebAssembly.Module {
  return () => {
    const binary = atob(base64);
    return new WebAssembly.Module(Uint8Array.from(binary, (letter) => letter.charCodeAt(0)));
  };
}
