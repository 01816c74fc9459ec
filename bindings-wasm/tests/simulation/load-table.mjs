// Reads the table of loads that the Rust client's simulation runs too. Its head describes the columns.
import { readFileSync } from "node:fs";

const TABLE = new URL("../../../tests/verification/sim-client/scenarios.tsv", import.meta.url);

export function readLoads() {
  const lines = readFileSync(TABLE, "utf8").split(/\r?\n/);
  const [columns, ...rows] = lines.filter((line) => line && !line.startsWith("#")).map((line) => line.split("\t"));
  return rows.map((cells) => toLoad(Object.fromEntries(columns.map((column, at) => [column, cells[at]]))));
}

function toLoad(row) {
  return {
    name: row.name,
    lock: toChoice(row.lock, ["exclusive", "reader", "permit"]),
    store: toChoice(row.store, ["polled", "notifying", "blocking"]).kind,
    roundTrips: row.round_trips.split(",").flatMap(toRoundTrips),
    callers: toChoice(row.callers, ["random", "burst", "loop"]),
    hold: Number(row.hold),
    wait: toChoice(row.wait, ["forever", "timeout", "cancel"]),
    length: Number(row.length),
    expectations: row.expect
      .split(",")
      .map((cell) => toChoice(cell, ["served", "shares", "wait", "order", "sessions"])),
  };
}

/** Parses `KIND` or `KIND:NUMBER`. */
function toChoice(cell, kinds) {
  const [kind, value] = cell.split(":");
  if (!kinds.includes(kind)) throw new Error(`"${cell}" is not one of ${kinds.join(", ")}`);
  return { kind, value: value === undefined ? undefined : Number(value) };
}

function toRoundTrips(group) {
  const [processes, roundTrip] = group.split("x").map(Number);
  return Array.from({ length: processes }, () => roundTrip);
}
