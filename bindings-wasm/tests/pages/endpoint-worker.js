// The lock endpoint on Durable Objects, with only the modules that such a Worker has. `/case` runs one shared case.
import { durableObject } from "tenure/durable-object";
import { lockEndpoint } from "tenure/server";

import { authorize, endpointCases } from "../behaviour/endpoint.mjs";
import { takeOverCases } from "../behaviour/take-over.mjs";

export { LockObject } from "tenure/durable-object";

export default {
  async fetch(request, env) {
    const connect = () => durableObject(env.LOCKS);
    if (request.url.endsWith("/locks")) return lockEndpoint(connect(), { authorize, maxTtl: 120_000 })(request);
    const title = await request.text();
    const failure = await (endpointCases[title] ?? takeOverCases[title])(connect, title).catch((error) => error.stack);
    return new Response(failure ?? "ok");
  },
};
