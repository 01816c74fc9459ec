// The Worker of departures.test.mjs. A lease outlasts the test, so a lock that is left behind stays taken.
import { LockManager, durableObject } from "tenure";

export { LockObject } from "tenure";

const manager = (env) => new LockManager(durableObject(env.LOCKS), { ttl: 600_000 });
const state = { arrived: 0, started: [], finished: [], open: false };
let shared;

function kept(ctx, done) {
  ctx.waitUntil(done.catch(() => {}));
  return done;
}

const styles = {
  plain: (work, env) => manager(env).request("report", work),
  shared: (work, env) => (shared ??= manager(env)).request("report", work),
  kept: (work, env, ctx) => kept(ctx, manager(env).request("report", work)),
  signalled: (work, env, ctx, signal) => kept(ctx, manager(env).request("report", { signal }, work)),
};

export default {
  async fetch(request, env, ctx) {
    const [, action, id] = new URL(request.url).pathname.split("/");
    if (action === "open") state.open = true;
    if (action === "query") return Response.json(await shared.query());
    if (!id) return Response.json(state);
    state.arrived++;
    const work = async () => {
      state.started.push(id);
      do await scheduler.wait(5);
      while (!state.open);
      state.finished.push(id);
      return new Response(id);
    };
    return styles[action](work, env, ctx, request.signal);
  },
};
