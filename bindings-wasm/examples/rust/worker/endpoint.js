// The lock endpoint on Durable Objects. It trusts every caller, so give it no public route.
import { durableObject } from "tenure/durable-object";
import { lockEndpoint } from "tenure/server";

export { LockObject } from "tenure/durable-object";

export default {
  fetch: (request, env) => lockEndpoint(durableObject(env.LOCKS), { authorize: () => "worker" })(request),
};
