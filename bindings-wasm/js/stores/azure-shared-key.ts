// Signs requests with an account key: https://learn.microsoft.com/rest/api/storageservices/authorize-with-shared-key

/** The standard headers that a signature covers, in order. */
const SIGNED =
  "content-encoding content-language content-length content-md5 content-type date " +
  "if-modified-since if-match if-none-match if-unmodified-since range";

/** Returns a `fetch` for the Blob service. A body must be bytes. */
export function signedFetch(account: string, key: string, fetch = globalThis.fetch): typeof fetch {
  if (!/^[A-Za-z\d+/]+={0,2}$/.test(key) || key.length % 4 !== 0) throw new TypeError("the account key is not Base64");
  const secret = Uint8Array.from(atob(key), (letter) => letter.charCodeAt(0));
  return async (address, init = {}) => {
    const { pathname, searchParams } = new URL(`${address}`);
    const headers = new Headers(init.headers);
    headers.set("x-ms-date", new Date().toUTCString());
    const length = (init.body as Uint8Array | null | undefined)?.length || "";
    searchParams.sort();
    const lines = [
      init.method,
      ...SIGNED.split(" ").map((name) => (name === "content-length" ? length : (headers.get(name) ?? ""))),
      ...[...headers].filter(([name]) => name.startsWith("x-ms-")).map((header) => header.join(":")),
      `/${account}${pathname}`,
      ...[...searchParams].map((parameter) => parameter.join(":")),
    ];
    const hmac = await crypto.subtle.importKey("raw", secret, { name: "HMAC", hash: "SHA-256" }, false, ["sign"]);
    const signature = await crypto.subtle.sign("HMAC", hmac, new TextEncoder().encode(lines.join("\n")));
    headers.set("Authorization", `SharedKey ${account}:${btoa(String.fromCharCode(...new Uint8Array(signature)))}`);
    return fetch(address, { ...init, headers });
  };
}
