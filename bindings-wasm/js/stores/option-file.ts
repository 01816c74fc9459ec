// Files with a password or a certificate, which may be rotated while they are in use.
import { builtin } from "./builtin.js";

/** What each pipe has delivered, by device and inode. The servers of a RedLock share one. */
const drained = new Map<string, string>();

/** A descriptor may be closed, and its number then leads to an unrelated file. */
const DESCRIPTOR = /^\/dev\/stdin$|^\/(dev|proc)\/(.*\/)?fd\/\d+$/;

/** In bytes. It leaves room for any bundle of certificates. */
const MAX_SIZE = 16 * 2 ** 20;
const CHUNK_SIZE = 2 ** 16;

class TooLarge extends Error {}

/**
 * Reads the file that a URL option names, and returns a function that reads it again. That returns the last contents
 * while the file is missing or empty, and always for a pipe. An error omits the path, which may be a misplaced secret.
 */
export function optionFile(option: string, path: string): () => string {
  const expanded = path.replace(/^~(?=[/\\])/, () => builtin("node:os").homedir());
  const [fs, absolute] = [builtin("node:fs"), builtin("node:path").resolve(expanded)];
  let text: string;
  try {
    const file = fs.statSync(absolute);
    const pipe = file.isFIFO() ? `${file.dev}:${file.ino}` : "";
    text = drained.get(pipe) || readBounded(absolute);
    if (pipe) drained.set(pipe, text);
    if (!file.isFile() || DESCRIPTOR.test(absolute)) return () => text;
  } catch (error) {
    const cause = error instanceof TooLarge ? error.message : (error as { code?: string }).code;
    throw new TypeError(`cannot read the file of the URL option \`${option}\`: ${cause}`);
  }
  return () => {
    try {
      const current = readBounded(absolute);
      if (current.trim()) text = current;
    } catch {
      // It is being replaced.
    }
    return text;
  };
}

/** Counts the bytes, because a pipe or a device has no size. Node aborts if it cannot make a string of a file. */
function readBounded(path: string): string {
  const fs = builtin("node:fs");
  const { Buffer } = builtin("node:buffer");
  const descriptor = fs.openSync(path, "r");
  try {
    const chunk = Buffer.alloc(CHUNK_SIZE);
    const parts: Buffer[] = [];
    let size = 0;
    while (size <= MAX_SIZE) {
      const length = fs.readSync(descriptor, chunk, 0, CHUNK_SIZE, null);
      if (length === 0) return new TextDecoder().decode(Buffer.concat(parts));
      parts.push(Buffer.from(chunk.subarray(0, length)));
      size += length;
    }
    throw new TooLarge(`it has more than ${MAX_SIZE} bytes`);
  } finally {
    fs.closeSync(descriptor);
  }
}

/** Like `optionFile`, without the line end and any blank lines after it. */
export function passwordFile(path: string): () => string {
  const read = optionFile("password_file", path);
  return () => read().replace(/[\r\n]\s*$/, "");
}

/** Calls `load` now, and returns a function that calls it again. If that throws, the last result is returned. */
export function lastValid<T>(load: () => T): () => T {
  let last = load();
  return () => {
    try {
      last = load();
    } catch {
      // A certificate and its key are not replaced at the same instant.
    }
    return last;
  };
}
