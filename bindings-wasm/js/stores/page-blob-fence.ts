import { instanceTag } from "../base/instance-tag.js";
import { staleToken } from "../wasm/fence.js";
import type { PageOffer } from "../generated/types.js";
import type { Token } from "../base/vocabulary.js";
import { overHttp, readError, readSettings } from "./azure-blob.js";
import { ask } from "./converse.js";
import { type HttpOptions, explained, httpAddress } from "./post.js";
import { SelfCheck, warner } from "./self-check.js";
import { connectTimeoutIn } from "./timeouts.js";

/**
 * Fences writes to a page blob in Azure Storage. The blob's sequence number holds the token, so the service itself
 * rejects an older holder's write. The blob's URL needs the same permissions as the container's in `azureBlob`.
 */
export class PageBlobFence {
  readonly #blob: string;
  readonly #options: HttpOptions;
  readonly #check: SelfCheck;

  constructor(blob: string, options: HttpOptions = {}) {
    httpAddress(blob, options);
    this.#blob = blob;
    this.#options = options;
    this.#check = new SelfCheck(warner(options), connectTimeoutIn(blob));
  }

  /** Keeps Vue from wrapping it in a proxy. @internal */
  get [Symbol.toStringTag](): string | undefined {
    return instanceTag(this, "PageBlobFence");
  }

  /**
   * Raises the fence to a new holder's token. Call it before the first read: writes do not raise the fence, so an older
   * holder can write until then. Throws `StaleTokenError`.
   */
  install(token: Token, signal?: AbortSignal): Promise<void> {
    return this.#offer({ token }, signal);
  }

  /**
   * Writes whole 512-byte pages, at most 4 MiB per call, at an offset that is a multiple of 512. Throws
   * `StaleTokenError` if a newer holder was installed.
   */
  async write(token: Token, start: number, pages: Uint8Array<ArrayBuffer>, signal?: AbortSignal): Promise<void> {
    const range = { first: BigInt(start), last: BigInt(start + pages.length - 1) };
    await this.#offer({ token, range }, signal, pages);
  }

  async #offer(offered: PageOffer, signal?: AbortSignal, pages?: Uint8Array<ArrayBuffer>): Promise<void> {
    const stale = await explained(this.#blob, this.#options, readError, async (http) => {
      await this.#check.ensure(signal, (timeout) => readSettings(this.#blob, false, http, timeout));
      return ask("azure_fence", offered, overHttp(this.#blob, http, signal, pages));
    });
    if (stale) throw staleToken(stale.offered, stale.highest);
  }
}
