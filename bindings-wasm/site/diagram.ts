// Draws a run as a sequence diagram, with time running downwards.
import { LATENCY, SECOND } from "./timeline.js";
import type { Message, Timeline, Write } from "./timeline.js";

const PIXELS_PER_SECOND = 25;
/** The width below which labels are shortened. */
export const NARROW = 500;
const TOP = 14;
const AXIS = 34;

/** Returns the vertical position of an instant. */
export const yOf = (time: number): number => TOP + (time / SECOND) * PIXELS_PER_SECOND;

/** Returns the horizontal position of each lane. The last four are the store, A, B and the database. */
export function columns(lanes: string[], width: number): Map<string, number> {
  const [first, last] = [AXIS + 26, width - Math.min(130, width * 0.19)];
  const servers = lanes.length - 3;
  const lastServer = first + (servers - 1) * Math.min(45, width * 0.05);
  const share = [0.32, 0.62, 1];
  const xOf = (index: number): number =>
    index < servers
      ? first + (index * (lastServer - first)) / Math.max(servers - 1, 1)
      : lastServer + (last - lastServer) * (share[index - servers] ?? 1);
  return new Map(lanes.map((lane, index) => [lane, xOf(index)]));
}

/** Draws what has happened up to `now`. */
export function draw(svg: SVGElement, timeline: Timeline, x: Map<string, number>, now: number): void {
  const { end } = timeline;
  const width = svg.clientWidth;
  const xOf = (lane: string): number => x.get(lane) ?? 0;
  svg.setAttribute("height", String(yOf(end) + 16));
  const parts: SVGElement[] = [];
  for (let time = 0; time <= end; time += 5 * SECOND) {
    parts.push(shape("line", { class: "grid", x1: AXIS, x2: width, y1: yOf(time), y2: yOf(time) }));
    parts.push(shape("text", { class: "time", x: AXIS - 4, y: yOf(time) + 4 }, `${time / SECOND} s`));
  }
  for (const at of x.values()) parts.push(shape("line", { class: "lane", x1: at, x2: at, y1: 0, y2: yOf(end) }));
  for (const { lane, kind, from, to } of timeline.spans.filter((span) => span.from <= now)) {
    const half = kind === "frozen" ? 9 : 5;
    const height = Math.max(yOf(Math.min(to, now, end)) - yOf(from), 4);
    parts.push(shape("rect", { class: `span ${kind}`, x: xOf(lane) - half, y: yOf(from), width: 2 * half, height }));
    if (kind === "frozen")
      parts.push(shape("text", { class: "note start", x: xOf(lane) + 13, y: yOf(from) + 16 }, "frozen"));
  }
  const messages = timeline.messages.filter(({ sent, lost }) => sent + (lost ? 0 : LATENCY) <= now);
  const arrows = messages.map((message) => {
    const label = width < NARROW ? message.label.replace("write ", "") : message.label;
    return arrow({ ...message, label }, xOf(message.from), xOf(message.to));
  });
  parts.push(...arrows.map(([line]) => line), ...arrows.map(([, label]) => label));
  for (const { lane, at, label } of timeline.notes.filter((note) => note.at <= now)) {
    parts.push(shape("text", { class: "note", x: xOf(lane), y: yOf(at) + 12 }, label));
  }
  parts.push(shape("text", { class: "balance", x: xOf("Database") + 8, y: yOf(0) + 14 }, "0"));
  for (const write of timeline.writes.filter(({ at }) => at <= now)) parts.push(balance(write, xOf("Database") + 8));
  if (now < end) parts.push(shape("line", { class: "now", x1: AXIS, x2: xOf("Database"), y1: yOf(now), y2: yOf(now) }));
  svg.replaceChildren(...parts);
}

function arrow({ sent, client, kind, label, lost }: Message, from: number, to: number): [SVGElement, SVGElement] {
  const direction = Math.sign(to - from);
  const [x1, y1] = [from + 5 * direction, yOf(sent)];
  const x2 = lost ? (from + to) / 2 : to - 5 * direction;
  const y2 = yOf(sent + (lost ? LATENCY / 2 : LATENCY));
  const end = lost ? `m-4,-4 l8,8 m0,-8 l-8,8` : `m${-6 * direction},-4 l${6 * direction},4 l${-6 * direction},3`;
  const line = shape("path", { class: `message ${kind} ${client}`, d: `M${x1},${y1} L${x2},${y2} ${end}` });
  // A request's label stands above it, and a reply's below it, both on the client's side.
  const isReply = kind !== "write" && kind !== "read" && direction > 0;
  const [x, side] = isReply ? [to - 9, "end"] : [from + 11 * direction, direction > 0 ? "start" : "end"];
  const y = isReply ? yOf(sent + LATENCY) + 13 : y1 - 4;
  return [line, shape("text", { class: `label ${kind} ${client} ${side}`, x, y }, label)];
}

function balance({ at, outcome, balance: value, missing }: Write, x: number): SVGElement {
  const text = shape("text", { class: `balance ${outcome}`, x, y: yOf(at) + 5 }, String(value));
  const remark = outcome === "rejected" ? "rejected" : outcome === "damaging" ? `${missing} lost` : "";
  if (remark) text.append(shape("tspan", { x, dy: 14 }, remark));
  return text;
}

function shape(name: string, attributes: Record<string, string | number>, text = ""): SVGElement {
  const element = document.createElementNS("http://www.w3.org/2000/svg", name);
  for (const [key, value] of Object.entries(attributes)) element.setAttribute(key, String(value));
  element.textContent = text;
  return element;
}
