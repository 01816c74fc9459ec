// The first and the last step of the tour. Both follow from the run, because the reader can change its settings.
import { DEFAULTS } from "./settings.js";
import type { Preset, Settings } from "./settings.js";
import type { Step, Timeline } from "./timeline.js";

const PREMISE =
  "Two clients, A and B, deposit money into one balance: each reads it, adds to it and writes it back. A lock makes them take turns.";

/** A setting that prevents damage, and the label of the button that switches it on. */
export interface Remedy {
  setting: "fence" | "abstains" | "install";
  label: string;
}

export function introduction(preset: Preset, settings: Settings): Step {
  const initial = Object.entries({ ...DEFAULTS, ...preset.settings });
  const isChanged = initial.some(([name, value]) => value !== settings[name as keyof Settings]);
  const text = isChanged ? `${describeFaults(settings)} ${describeFence(settings)}` : preset.text;
  return { at: 0, title: "Two clients, one balance", text: `${PREMISE} ${text}` };
}

export function verdict(timeline: Timeline): Step {
  const { balance = 0, missing = 0 } = timeline.writes.at(-1) ?? {};
  if (missing > 0) {
    const advice = timeline.settings.fence
      ? "Checking tokens was not enough here."
      : "No lock can prevent this alone. The database has to reject a write whose token is older than one it has seen. That is called fencing.";
    return {
      at: timeline.end,
      title: `${missing} is lost`,
      text: `The balance is ${balance}, but the deposits add up to ${balance + missing}. ${advice}`,
    };
  }

  return {
    at: timeline.end,
    title: "Nothing is lost",
    text: `The balance ${balance} contains every accepted deposit. ${whyNothingIsLost(timeline)}`,
  };
}

/** Returns the next thing to try for a run that has lost money. */
export function remedy({ fence, forgets, abstains, install }: Settings): Remedy | undefined {
  if (!fence) return { setting: "fence", label: "Run it again with fencing" };
  if (forgets && !abstains) return { setting: "abstains", label: "Run it again with that server abstaining" };
  if (!install) return { setting: "install", label: "Run it again, registering the token first" };
  return undefined;
}

function describeFaults({ lost, forgets, abstains, pause, cut, speed }: Settings): string {
  const faults: string[] = [];
  if (lost) faults.push("the store's first reply is lost");
  if (forgets) faults.push(`one of three servers restarts empty${abstains ? " and abstains" : ""}`);
  if (pause > 0) faults.push(`A freezes for ${pause} s`);
  if (cut > 0) faults.push(`A is cut off from the store for ${cut} s`);
  if (speed !== 1) faults.push(`the store's clock runs at ${speed} times the true rate`);
  return `In this run, ${new Intl.ListFormat("en").format(faults) || "nothing goes wrong"}.`;
}

function describeFence({ fence, install }: Settings): string {
  if (!fence) return "Fencing is off: the database ignores tokens.";
  if (!install) return "Fencing is on, but the database learns a new holder's token only with its first write.";
  return "Fencing is on: the database checks tokens, and a new holder registers its token before it reads.";
}

function whyNothingIsLost({ writes, settings }: Timeline): string {
  const reasons: string[] = [];
  if (writes.some(({ outcome, isStale }) => isStale && outcome !== "rejected")) {
    const isProtected = settings.fence && settings.install;
    const remark = isProtected ? "After that read, it would have been rejected." : "That was luck.";
    reasons.push(`A stale write was accepted, but it arrived before the new holder read the balance. ${remark}`);
  }
  if (writes.some(({ outcome }) => outcome === "rejected")) {
    reasons.push("A stale write was rejected, so its client knows that this deposit failed.");
  }
  return reasons.join(" ") || "No client wrote after the other had got the lock.";
}
