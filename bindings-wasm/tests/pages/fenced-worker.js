// A Worker that calls `fenced` with a received token, on a database that admits token 1 and locks nothing.
import { fenced } from "tenure/postgres";

const ID = "7";

const database = {
  runTransaction: (work) => work(),
  runQuery: async (_, text, values) => [values.length > 0 ? ["1", ID, ID, "false", "0", "held"] : [ID]],
};

const sleep = (ms) => new Promise((resolve) => setTimeout(resolve, ms));

let openBlocks = 0;

/** Resolves to how many blocks were open at once. */
async function countBlocks() {
  const count = ++openBlocks;
  await sleep(50);
  openBlocks--;
  return count;
}

export default {
  async fetch(request) {
    if (request.method === "GET") return new Response(await fenced("name", 1n, database, countBlocks));

    // The runtime cancels this call when the response has been sent.
    await new Promise((begun) => {
      void fenced("name", 1n, database, () => {
        begun();
        return sleep(600_000);
      });
    });
    return new Response("abandoned");
  },
};
