import { Client } from "./client.js";
import { Database } from "./database.js";
import { Server } from "./server.js";
import type { Settings } from "./settings.js";
import { SECOND, Timeline } from "./timeline.js";

/** Runs the simulation. The result depends only on the settings, so a link shows the same run to everyone. */
export function run(settings: Settings): { timeline: Timeline; lanes: string[] } {
  const timeline = new Timeline(settings);
  const names = settings.forgets ? ["1", "2", "3"] : ["Store"];
  const servers = names.map((name) => new Server(timeline, name));
  const database = new Database(timeline);
  const clients = (["A", "B"] as const).map((name) => new Client(timeline, name, servers, database));
  if (settings.forgets) timeline.at(settings.forgetsAt * SECOND, () => servers[1]?.loseData());
  timeline.run();
  return { timeline, lanes: [...names, ...clients.map(({ name }) => name), "Database"] };
}
