// Reads the certificate and key files of a URL. An error names the file and the cause, and never quotes it.
import { builtin, isNode } from "./builtin.js";
import { optionFile } from "./option-file.js";

/** Like `optionFile`, for `cacert`, `cert` or `key`. The returned function throws if the file is unusable. */
export function certificateFile(option: string, path: string, passphrase: string | undefined): () => string {
  const read = optionFile(option, path);
  return () => {
    // Joining files into a bundle leaves their byte order marks in the middle, and may leave no line end between them.
    const text = read().replaceAll(/\uFEFF|(?<=-----)(?=-----BEGIN )/g, "\n");
    const cause = fault(option, text, passphrase);
    if (cause) throw new TypeError(`${path} for the URL option \`${option}\` ${cause}`);
    return text;
  };
}

function fault(option: string, text: string, passphrase: string | undefined): string | undefined {
  if (!text.trim()) return "is empty";
  // In other runtimes, these parsers may be stricter than those that a connection uses.
  if (!isNode() && /^-----END /m.test(text) && !text.includes("ENCRYPTED")) return undefined;
  try {
    if (option === "key") builtin("node:tls").createSecureContext({ key: text, passphrase });
    else void new (builtin("node:crypto").X509Certificate)(text);
    return undefined;
  } catch {
    if (/-----BEGIN .*-----END /.test(text)) return "has lost its line ends; PEM needs real line breaks";
    if (option !== "key") return "has no valid certificate in PEM format";
    if (text.includes("ENCRYPTED")) return "has an encrypted private key, and `tls.passphrase` is missing or wrong";
    return "has no valid private key in PEM format";
  }
}
