// A tab stays open across deployments, so today's endpoint answers each released page as its own release did.
import assert from "node:assert/strict";
import { existsSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";

import { exchangeSite } from "./exchange-site.mjs";

const releases = join(import.meta.dirname, "../../tests/released");
const recording = (release) => join(releases, release, "endpoint.jsonl");
const recorded = readdirSync(releases).filter((release) => existsSync(recording(release)));

/** The releases with a recording. To add one, run `node record-exchange.mjs FILE` and list its folder here. */
const EXPECTED = ["032ec2e2", "73117fb5", "9b7d45d2"];

/** The fields whose values may differ from the recorded ones. */
const VARYING = {
  message: (now) => typeof now === "string" && now !== "",
  // Whole milliseconds of a TTL of 55 s.
  remaining: (now) => Number.isInteger(now) && now > 1_000 && now <= 55_000,
};

/** Returns the fields of `now` that `before` has, since a reply may gain more. */
function comparable(now, before) {
  return Object.fromEntries(Object.keys(before).map((key) => [key, VARYING[key]?.(now[key]) ? before[key] : now[key]]));
}

test("every recorded page is found", () => assert.deepEqual(recorded.toSorted(), EXPECTED.toSorted()));

for (const release of recorded) {
  test(`the endpoint answers a page of ${release}`, async () => {
    const site = await exchangeSite();
    for (const line of readFileSync(recording(release), "utf8").trimEnd().split("\n")) {
      const { request, response } = JSON.parse(line);
      const answer = await site(new Request(request.url, request));
      const [headers, body] = [Object.fromEntries(answer.headers), JSON.parse(response.body)];
      assert.deepEqual(
        {
          request: request.body,
          status: answer.status,
          headers: comparable(headers, response.headers),
          body: comparable(await answer.json(), body),
        },
        { request: request.body, ...response, body },
      );
    }
  });
}
