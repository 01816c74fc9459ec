// Parses a Redis URL. Each option is honoured, refused by name, or reported as having no effect.
import { decoded, matters, optionName, parsed, unsupported } from "../address.js";
import { builtin } from "../builtin.js";
import { certificateFile } from "../certificate-file.js";
import { lastValid, passwordFile } from "../option-file.js";
import type { Warn } from "../self-check.js";
import { connectTimeoutIn } from "../timeouts.js";
import { readUrlOption } from "./choices.js";
import type { KeyOptions, TlsOptions } from "./options.js";

/** One server, and how to log in to it. */
export interface Endpoint {
  /** The host and port, or the socket's path, for messages. */
  name: string;
  target: { host: string; port: number } | { path: string };
  /** In ms. */
  connectTimeout: number;
  /** These are called for each new connection, and read the URL's files again. */
  tls: (() => object) | undefined;
  login(): string[][];
}

export interface RedisAddress {
  endpoint: Endpoint;
  database: number;
  /** Every password that was used so far. */
  passwords: string[];
  keys: KeyOptions;
}

const SUPPORTED =
  "supported options: prefix, queue=fair, tokens=counter, allow_eviction=true, connect_timeout, and with " +
  "rediss:// cacert, cert and key";

const UNVERIFIED = "to skip verification, pass an ioredis client";

/** Parses a normalised `redis://`, `rediss://` or `unix://` URL. `tls` replaces the URL's files. */
export function parseRedisUrl(text: string, tls: TlsOptions | undefined, warn: Warn): RedisAddress {
  builtin("node:net");
  const url = parsed(text.replace(/^(unix:\/\/(?:[^/?]*@)?)\//, "$1localhost/"));
  const [encrypted, unix] = [url.protocol === "rediss:", url.protocol === "unix:"];
  if (unix && url.host !== "localhost") throw new TypeError("write a socket's absolute path: unix:///path/to/socket");
  if (!unix && !/^(\/\d*)?\/?$/.test(url.pathname)) {
    throw new TypeError("the path of a redis:// URL must be a database number");
  }
  if (tls && !encrypted) throw new TypeError("the option `tls` needs a rediss:// URL");
  let database = unix ? 0 : Number(url.pathname.replaceAll("/", ""));
  const login = { user: decoded(url.username), password: decoded(url.password) };
  const files: Record<string, () => string> = {};
  let currentPassword = () => login.password;
  const keys: KeyOptions = {};
  // A `+` stands for itself, except in a socket's URL. A fragment is read too, since some clients take `#insecure`.
  const query = `${url.search}&${url.hash.slice(1)}`;
  for (const [name, value] of new URLSearchParams(unix ? query : query.replaceAll("+", "%2B"))) {
    const refuse = (advice: string) => unsupported(name, value, advice);
    if (name === "db" || name === "database") {
      if (unix && /^\d+$/.test(value)) database = Number(value);
      if (/^\d+$/.test(value) && Number(value) === database) continue;
      throw refuse(`put the database in the path, as in redis://host/${/^\d{1,3}$/.test(value) ? value : "NUMBER"}`);
    } else if (/^(ssl|tls|ssl_cert_reqs|ssl_check_hostname)$/.test(name)) {
      // Certificates are always verified.
      if ((encrypted ? /^(true|yes|on|1|(cert_)?required)$/i : /^(false|no|off|0)$/i).test(value)) continue;
      const schemes = "write rediss:// for TLS with a verified certificate, or redis:// for none";
      throw refuse(name.startsWith("ssl_") ? `${schemes}; ${UNVERIFIED}` : schemes);
    } else if (/^(cacert|cert|key)$/.test(name)) {
      if (!encrypted) throw refuse("it needs rediss://");
      files[name === "cacert" ? "ca" : name] = certificateFile(name, value, tls?.passphrase);
    } else if (/^(user(name)?|pass(word)?|password_file)$/.test(name)) {
      const part = name.startsWith("user") ? "user" : "password";
      if (name === "password_file") currentPassword = passwordFile(value);
      const given = name === "password_file" ? currentPassword() : value;
      if (login[part] && login[part] !== given) throw new TypeError(`the URL option \`${name}\` contradicts the login`);
      login[part] = given;
    } else if (name === "prefix") {
      keys.prefix = value;
    } else if (name === "queue") {
      if (value !== "fair") throw refuse("there is one kind of queue: write queue=fair");
      keys.queue = value;
    } else if (name === "tokens" || name === "allow_eviction") {
      readUrlOption(keys, name, value);
    } else if (matters(name)) {
      throw refuse(/verif|insecure|reject/i.test(name) ? `${SUPPORTED}; ${UNVERIFIED}` : SUPPORTED);
    } else if (name !== "protocol" && name !== "connect_timeout") {
      warn(`the URL option ${optionName(name, value)} is not supported and has no effect`);
    }
  }
  if ("cert" in files !== "key" in files)
    throw new TypeError("the URL options `cert` and `key` must be given together");

  const passwords = [login.password];
  const commands = () => {
    const password = currentPassword();
    if (!passwords.includes(password)) passwords.push(password);
    const auth = password ? [["AUTH", login.user || "default", password]] : [];
    // A user may lack the permission to SELECT, and a connection starts in database 0.
    return database > 0 ? [...auth, ["SELECT", `${database}`]] : auth;
  };
  const used = Object.entries(files).filter(([name]) => !(tls && name in tls));
  const pem = () => Object.fromEntries(used.map(([name, read]) => [name, read()]));
  const path = unix ? decoded(url.pathname) : "";
  const secure = encrypted ? lastValid(() => checked({ ...pem(), ...tls })) : undefined;
  const endpoint = {
    name: path,
    target: { path },
    connectTimeout: connectTimeoutIn(url.search),
    tls: secure,
    login: commands,
  };
  const host = url.hostname.replaceAll(/^\[|\]$/g, "");
  return { endpoint: unix ? endpoint : withHost(endpoint, host, Number(url.port || 6379)), database, passwords, keys };
}

/** Returns the endpoint of another server with the same login. An empty `host` keeps the endpoint's own. */
export function withHost(endpoint: Endpoint, host: string, port: number): Endpoint {
  host ||= "host" in endpoint.target ? endpoint.target.host : "localhost";
  const name = `${host.includes(":") ? `[${host}]` : host}:${port}`;
  return { ...endpoint, name, target: { host, port } };
}

/** An unusable certificate or key would otherwise look like a server that does not answer. */
function checked(tls: TlsOptions): TlsOptions {
  if ((tls as { rejectUnauthorized?: unknown }).rejectUnauthorized === false) {
    throw new TypeError(`the server's certificate is always verified: name its CA with \`tls.ca\`; ${UNVERIFIED}`);
  }
  if (typeof tls.ca === "string" && !tls.ca.includes("-----BEGIN")) {
    throw new TypeError("the CA is not a PEM certificate: `tls.ca` takes a file's contents, and `cacert` its path");
  }
  try {
    if (tls.cert || tls.key) builtin("node:tls").createSecureContext(tls as object);
  } catch (error) {
    throw new TypeError(`cannot use the client's certificate and key: ${(error as { code?: string }).code}`);
  }
  return tls;
}
