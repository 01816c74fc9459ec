// Converts the connection strings of Azure's portal to URLs. Each function returns `undefined` for another form.
import { unsupported } from "./address.js";

/** Options of StackExchange.Redis that make no difference to a lock. */
const IGNORED =
  /timeout$|^\$|^(abortconnect|allowadmin|connectretry|keepalive|name|channelprefix|config(channel|checkseconds)|resolvedns|tiebreaker|version|writebuffer|setlib|protocol|highintegrity|sslprotocols|preserveasyncorder|highprioritythreads)$/;

const ENDPOINT = /^([\w.-]+|\[[\da-f:.]+\])(:\d{1,5})?$/i;

/** `host:6380,password=…,ssl=True` */
export function stackExchangeString(text: string): string | undefined {
  const items = split(text, ",");
  const endpoints = items.filter(([, value]) => value === undefined).map(([host]) => host);
  if (endpoints.length === items.length || !endpoints.some((host) => ENDPOINT.test(host))) return undefined;
  if (items[0]![1] !== undefined && /[; ]/.test(text)) return undefined;
  const given: Record<string, string> = {};
  const query: string[] = [];
  for (const [index, [key, value]] of items.entries()) {
    const name = key.toLowerCase();
    if (value === undefined) {
      if (ENDPOINT.test(key) && (key.includes(":") || items[index - 1]?.[0].toLowerCase() !== "password")) continue;
      throw new TypeError(
        "a part is neither HOST:PORT nor key=value; if the password has a comma, write a redis:// URL",
      );
    }
    if (
      /^(password|user|sslhost|defaultdatabase|servicename)$/.test(name) ||
      /^ssl=(true|false)$/i.test(`${name}=${value}`)
    ) {
      given[name] = encodeURIComponent(value);
    } else if (/^(prefix|queue|tokens|allow_eviction|cacert|cert|key|passwordfile)$/.test(name)) {
      query.push(`${name.replace("file", "_file")}=${encodeURIComponent(value)}`);
    } else if (!IGNORED.test(name) && !/^(checkcertificaterevocation=false|proxy=none)$/i.test(`${name}=${value}`)) {
      throw unsupported(key, value, "remove it, or write redis://:PASSWORD@HOST:PORT/DB");
    }
  }
  const { user = "", password, ssl = "", sslhost, defaultdatabase, servicename } = given;
  const tls = /true/i.test(ssl);
  if (tls && sslhost && endpoints.some((host) => host.split(":")[0]!.toLowerCase() !== sslhost.toLowerCase())) {
    throw new TypeError("the option `sslHost` must equal the host: connect to that name instead");
  }
  const scheme = `redis${tls ? "s" : ""}${servicename ? "+sentinel" : ""}`;
  const login = password ? `${user}:${password}@` : user && `${user}@`;
  const hosts = endpoints.map((host) => (tls && !/:\d+$/.test(host) ? `${host}:6380` : host));
  const path = [hosts.join(","), servicename, defaultdatabase].filter(Boolean).join("/");
  return `${scheme}://${login}${path}${query.length > 0 ? "?" : ""}${query.join("&")}`;
}

/** `AccountName=…;AccountKey=…;Container=…`, of Azure Storage. */
export function azureConnectionString(text: string): string | undefined {
  if (!/(^|;)\s*(Account(Name|Key|Endpoint)|BlobEndpoint|SharedAccessSignature|UseDevelopmentStorage)=/i.test(text)) {
    return undefined;
  }
  const given: Record<string, string> = {};
  for (const [key, value = ""] of split(text, ";")) {
    if (/^(table(name)?|accountendpoint)$/i.test(key)) return "cosmos://";
    if (!/^(account(name|key)|container(name)?|sharedaccesssignature|usedevelopmentstorage)$|endpoint/i.test(key)) {
      throw unsupported(key, value, "remove it");
    }
    given[key.toLowerCase()] = value;
  }
  const { accountname: account, accountkey: key, containername, container = containername } = given;
  const { defaultendpointsprotocol: protocol = "https", endpointsuffix: suffix = "core.windows.net" } = given;
  const endpoint = given["blobendpoint"] ?? (account && `${protocol}://${account}.blob.${suffix}`);
  const [, secure, location] = /^http(s?):\/\/([^@?]*?)\/?$/i.exec(endpoint ?? "") ?? [];
  if (!location || !container) {
    throw new TypeError("an Azure Storage connection string must name an account or endpoint, and ;Container=NAME");
  }
  const login = key ? `${encodeURIComponent(account ?? "")}:${encodeURIComponent(key)}@` : "";
  const signature = given["sharedaccesssignature"]?.replace(/^\??/, "?") ?? "";
  return `azure-blob${secure ? "" : "+http"}://${login}${location}/${encodeURIComponent(container)}${signature}`;
}

function split(text: string, separator: string): [key: string, value: string | undefined][] {
  const items = text.split(separator).filter((item) => item.trim());
  return items.map((item) => {
    const [key = "", value] = item.split(/=(.*)/s);
    return [key.trim(), value?.trim()];
  });
}
