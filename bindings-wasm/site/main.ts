// The page. Its whole state is in its URL, so that a run can be shared.
import { NARROW, columns, draw, yOf } from "./diagram.js";
import { run } from "./run.js";
import { DEFAULTS, PAUSE, PRESETS } from "./settings.js";
import type { Settings } from "./settings.js";
import { introduction, remedy, verdict } from "./story.js";
import { SECOND } from "./timeline.js";
import type { Step } from "./timeline.js";

const TITLES: Record<string, string> = { Store: "Store", A: "A", B: "B", Database: "Balance" };

function byId<T extends Element = HTMLElement>(id: string): T {
  const element = document.querySelector<T>(`#${id}`);
  if (!element) throw new Error(`the page has no #${id}`);
  return element;
}

const query = new URLSearchParams(location.search);
const [presetName, preset] = Object.entries(PRESETS).find(([name]) => name === query.get("preset")) ?? ["pause", PAUSE];
const initial: Settings = { ...DEFAULTS, ...preset.settings };
const controls = [...byId("settings").querySelectorAll("input")];
let settings = initial;
let result = run(settings);
let steps: Step[] = [];
let current = 0;

/** Reads the controls, which keep each number within its range, and runs the simulation again. */
function rerun(): void {
  const values = controls.map((input) => [input.id, input.type === "checkbox" ? input.checked : input.valueAsNumber]);
  settings = { ...initial, ...Object.fromEntries(values) };
  for (const input of controls) input.parentElement?.querySelector("output")?.replaceChildren(input.value);
  result = run(settings);
  steps = [introduction(preset, settings), ...result.timeline.steps, verdict(result.timeline)];
}

function show(index: number): void {
  current = Math.max(0, Math.min(index, steps.length - 1));
  const step = steps[current];
  if (!step) return;
  const isOverview = current === 0;
  const isLast = current === steps.length - 1;
  const damaged = isLast && Boolean(result.timeline.writes.at(-1)?.missing);
  const focused = document.activeElement;
  byId("count").textContent = `Step ${current + 1} of ${steps.length}${isOverview ? ": the whole run" : ""}`;
  byId("title").textContent = step.title;
  byId("text").textContent = step.text;
  byId("guide").className = damaged ? "bad" : isLast ? "good" : "";
  byId<HTMLButtonElement>("back").disabled = isOverview;
  const fix = damaged ? remedy(settings) : undefined;
  byId("next").textContent = fix?.label ?? (isLast ? "Start again" : "Next");
  byId("next").onclick = () => {
    if (fix) {
      byId<HTMLInputElement>(fix.setting).checked = true;
      rerun();
    }
    go(isLast ? 0 : current + 1);
  };
  // A button that is disabled or hidden would drop the keyboard's focus.
  const isFocusLost = (isOverview && focused === byId("back")) || (isLast && focused === byId("end"));
  if (isFocusLost) byId("next").focus({ preventScroll: true });

  const svg = byId<SVGElement>("diagram");
  const x = columns(result.lanes, svg.clientWidth);
  // Nothing has happened yet at the introduction's own instant, so its diagram would be empty.
  draw(svg, result.timeline, x, isOverview ? result.timeline.end : step.at);
  const headings = [...x].map(([lane, at]) => {
    const heading = Object.assign(document.createElement("b"), {
      className: lane,
      textContent: TITLES[lane] ?? (svg.clientWidth < NARROW ? lane : `S${lane}`),
    });
    heading.style.left = `${at}px`;
    return heading;
  });
  byId("lanes").replaceChildren(...headings);
}

/** Shows a step, scrolls to its instant and records it in the URL. */
function go(index: number): void {
  show(index);
  const y = byId("diagram").getBoundingClientRect().top + yOf(steps[current]?.at ?? 0);
  // On a narrow screen the guide covers the bottom.
  const guide = byId("guide").getBoundingClientRect();
  const bottom = guide.width > innerWidth * 0.8 ? innerHeight - guide.height : innerHeight;
  if (y < 60 || y > bottom - 40) scrollBy({ top: y - bottom * 0.7 });
  remember();
}

function remember(): void {
  const changed = Object.entries(settings).filter(([name, value]) => value !== initial[name as keyof Settings]);
  const state = new URLSearchParams([["preset", presetName], ...changed.map(([name, value]) => [name, String(value)])]);
  if (current > 0) state.set("step", String(current + 1));
  try {
    history.replaceState(null, "", `?${state}`);
  } catch {
    // Some browsers refuse it for a local file.
  }
}

for (const [name, { title }] of Object.entries(PRESETS)) {
  const link = Object.assign(document.createElement("a"), { href: `?preset=${name}`, textContent: title });
  if (name === presetName) link.setAttribute("aria-current", "page");
  byId("presets").append(link);
}
for (const input of controls) {
  const value = query.get(input.id) ?? String(initial[input.id as keyof Settings]);
  if (input.type === "checkbox") input.checked = value === "true";
  else input.value = value;
}
byId("abstains").parentElement?.toggleAttribute("hidden", !initial.forgets);
byId("settings").oninput = () => {
  const { top } = byId("settings").getBoundingClientRect();
  rerun();
  show(Infinity);
  // A longer run has a longer diagram, which must not push the control from under the reader's finger.
  scrollBy({ top: byId("settings").getBoundingClientRect().top - top });
  remember();
};
byId("back").onclick = () => go(current - 1);
byId("end").onclick = () => go(Infinity);
addEventListener("resize", () => show(current));
rerun();
// A link names a step, or an instant in seconds.
const linkedStep = Number.parseInt(query.get("step") ?? "");
const linkedTime = Number(query.get("at")) * SECOND;
show(linkedStep > 0 ? linkedStep - 1 : steps.findLastIndex((step) => step.at <= linkedTime));
