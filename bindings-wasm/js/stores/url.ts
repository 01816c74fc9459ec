// Chooses a store for an address, in the spellings that the Rust library and the command take.
import type { Store } from "../base/store.js";
import { decoded, parsed, unsupported } from "./address.js";
import { azureBlob } from "./azure-blob.js";
import { signedFetch } from "./azure-shared-key.js";
import { type EtcdLogin, etcdCluster } from "./etcd-cluster.js";
import { lingeringFetch } from "./lingering-fetch.js";
import { passwordFile } from "./option-file.js";
import { redlock } from "./redis/redlock.js";
import { redis } from "./redis/store.js";
import type { StoreOptions } from "./self-check.js";
import { normalise } from "./spelling.js";
import { connectTimeoutIn } from "./timeouts.js";

const URLS =
  "redis://HOST:PORT, redlock://HOST,HOST,HOST, etcd://HOST:PORT or azure-blob://ACCOUNT/CONTAINER?SIGNATURE";
const OTHER_STORES = `use the command \`tenure run\`, or one of ${URLS}`;

/** What to do about an address that JavaScript cannot serve. The first match counts. */
const ADVICE: [RegExp, string][] = [
  [/^$/, `the address is empty: write a URL such as ${URLS}`],
  [/^[\w:+]*\+advisory:/, "advisory locks are not available in JavaScript: use the lease table, with postgres(pool)"],
  [
    /^(\w+:)*(postg|pg|psql|timescale)[\w+]*:|(^|[\s;])(host|dbname)\s*=/i,
    "PostgreSQL is reached through your own client: write " +
      'postgres(new pg.Pool({ connectionString }).on("error", (error) => console.error(error.message)))',
  ],
  [
    /^https?:/,
    "an http:// or https:// address does not say which store it is: write etcd://HOST:PORT or " +
      "azure-blob://HOST/CONTAINER?SIGNATURE, or call etcd(url), azureBlob(url) or redis(url, { token })",
  ],
  [/^memory:/, "for a store in memory, pass memory() to each manager that shares it"],
  [/^(file:|\.{0,2}\/(?!\/))/i, `the file store is not available in JavaScript: ${OTHER_STORES}`],
  [
    /^(\w+:)*(mysql|maria|sqlserver|mssql|zookeeper|zk|cosmos|azure-)[\w+]*:/i,
    `this store is not available in JavaScript: ${OTHER_STORES}`,
  ],
  [/^[\w+-]+:\/\//, `the address has an unknown scheme: write a URL such as ${URLS}`],
  [/^[a-z]+:\//i, "the scheme must be followed by a colon and two slashes"],
  [/\$|\{\{/, `the address may be a variable that was not expanded: write a URL such as ${URLS}`],
  [/^/, `the address does not say which store it is, because its scheme is missing: write a URL such as ${URLS}`],
];

/** Opens no connection. Throws a `TypeError` that says what to write instead. */
export function storeFromUrl(address: string, { onWarning }: StoreOptions = {}): Store {
  const options = { onWarning };
  const url = normalise(address);
  const [, scheme = "", login = "", hosts = "", rest = ""] = /^([\w+-]+):\/\/([^?]*@)?([^/?]*)(.*)$/s.exec(url) ?? [];
  if (/^(rediss?(\+sentinel)?|unix)$/.test(scheme)) return redis(url, options);
  const secure = scheme.endsWith("s") ? "s" : "";
  if (/^redlocks?$/.test(scheme)) {
    const servers = hosts.split(",").map((host) => `redis${secure}://${login}${host}${rest}`);
    return redlock(servers, options);
  }
  if (/^etcds?$/.test(scheme)) {
    const members = hosts.split(",").map((host) => `http${secure}://${/:\d+$/.test(host) ? host : `${host}:2379`}`);
    return etcdCluster(members, etcdLogin(login, rest), connectTimeoutIn(rest), options);
  }
  if (/^azure-blob(\+http)?$/.test(scheme)) {
    const plain = scheme.endsWith("+http");
    const host = plain || /[.:]/.test(hosts) ? hosts : `${hosts}.blob.core.windows.net`;
    const container = `http${plain ? "" : "s"}://${host}${rest}`;
    const [account, key] = splitLogin(login);
    if (key)
      return azureBlob(container, {
        ...options,
        fetch: signedFetch(account || hosts.split(".")[0]!, key, lingeringFetch(connectTimeoutIn(rest))),
      });
    if (parsed(container).searchParams.has("sig")) return azureBlob(container, options);
    throw new TypeError("the address has no key or signature: for Microsoft Entra, call azureBlob(url, { headers })");
  }
  throw new TypeError(ADVICE.find(([pattern]) => pattern.test(url))![1]);
}

function etcdLogin(login: string, rest: string): EtcdLogin | undefined {
  let [name, password] = splitLogin(login);
  let file: (() => string) | undefined;
  if (!/^\/?(\?|$)/.test(rest)) throw new TypeError("an etcd address has no path");
  for (const [option, value] of new URLSearchParams(rest.replace(/^\//, "").replaceAll("+", "%2B"))) {
    if (/^user(name)?$/i.test(option)) name ||= value;
    else if (/^(password|passwd|pwd)$/i.test(option)) password ||= value;
    else if (option === "password_file") file ??= password ? undefined : passwordFile(value);
    else if (!/timeout|retries|keep_?alive/i.test(option)) {
      throw unsupported(option, value, "for certificates, set NODE_EXTRA_CA_CERTS or call etcd(url, { fetch })");
    }
  }
  return name ? { name, password: file ?? (() => password) } : undefined;
}

/** Splits `user:password@`. */
function splitLogin(login: string): [string, string] {
  const [user = "", password = ""] = login.slice(0, -1).split(/:(.*)/s);
  return [decoded(user), decoded(password)];
}
