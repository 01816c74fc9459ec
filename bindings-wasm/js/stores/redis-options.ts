// The options of `redis://` and `rediss://` URLs: each is honoured, refused or reported.
import { matters, optionName, unsupported } from "./address.js";
import type { Warn } from "./self-check.js";

/** The paths of PEM files, by the names that `tls.connect` gives their contents. */
export type TlsFiles = Partial<Record<"ca" | "cert" | "key", string>>;

const FILES = new Map<string, keyof TlsFiles>([
  ["cacert", "ca"],
  ["cert", "cert"],
  ["key", "key"],
]);

/** Checks the options of `url`, whose path selects `database`, and returns the TLS files that they name. */
export function readOptions(url: URL, database: number, warn: Warn): TlsFiles {
  const encrypted = url.protocol === "rediss:";
  const files: TlsFiles = {};
  // A `+` stands for itself. A fragment is read too, since some clients take `#insecure`.
  const options = new URLSearchParams(`${url.search}&${url.hash.slice(1)}`.replaceAll("+", "%2B"));
  for (const [name, value] of options) {
    const file = FILES.get(name);
    if (name === "db") {
      if (/^\d+$/.test(value) && Number(value) === database) continue;
      const number = /^\d{1,3}$/.test(value) ? value : "NUMBER";
      throw unsupported(name, value, `put the database in the path, as in redis://host/${number}`);
    } else if (name === "ssl" || name === "tls") {
      if ((encrypted ? /^(true|yes|on|1)$/i : /^(false|no|off|0)$/i).test(value)) continue;
      throw unsupported(name, value, "write rediss:// for TLS, or redis:// for none");
    } else if (file) {
      if (!encrypted) throw unsupported(name, value, "it needs rediss://");
      files[file] = value;
    } else if (encrypted && name === "ssl_cert_reqs" && /^(cert_)?required$/i.test(value)) {
      // Certificates are always verified.
    } else if (matters(name)) {
      throw unsupported(name, value, "supported options: cacert, cert and key, with rediss://");
    } else {
      warn(`the URL option ${optionName(name, value)} is not supported and has no effect`);
    }
  }
  if ("cert" in files !== "key" in files)
    throw new TypeError("the URL options `cert` and `key` must be given together");
  return files;
}
