// The clock, on two clocks that a test sets.
import assert from "node:assert/strict";
import { test } from "node:test";

import { inner } from "./inner.mjs";

const { Clock } = await inner("runtime/clock");

function clocks() {
  const host = { monotonic: 5_000, wall: 1e12 };
  const clock = new Clock(
    () => host.monotonic,
    () => host.wall,
  );
  const start = clock.now();
  /** Lets time pass, and tells how many milliseconds have been counted since the start. */
  const pass = (monotonic, wall) => {
    host.monotonic += monotonic;
    host.wall += wall;
    return (clock.now() - start) / 1_000;
  };
  return pass;
}

test("awake, both clocks count the same", () => {
  const pass = clocks();
  assert.equal(pass(100, 100), 100);
  assert.equal(pass(100, 101), 200);
  assert.equal(pass(100, 99), 300);
});

test("what only the wall clock noticed was sleep", () => {
  const pass = clocks();
  assert.equal(pass(1, 60_001), 60_001);
  assert.equal(pass(100, 100), 60_101);
});

test("a wall clock that is set back neither stops time nor hides a later sleep", () => {
  const pass = clocks();
  assert.equal(pass(100, -3_600_000), 100);
  assert.equal(pass(100, 100), 200);
  assert.equal(pass(0, 60_000), 60_200);
});

test("many short sleeps add up", () => {
  const pass = clocks();
  let counted;
  for (let sleep = 0; sleep < 100; sleep++) counted = pass(0, 5);
  assert.ok(counted >= 480 && counted <= 500, `${counted} ms`);
});

test("two readings that wobble do not make time run faster", () => {
  const pass = clocks();
  let counted;
  for (let step = 0; step < 1_000; step++) counted = pass(1, step % 2 ? 11 : -9);
  assert.equal(counted, 1_000);
});

test("time goes on after both clocks have jumped back", () => {
  const pass = clocks();
  assert.equal(pass(3_600_000, 3_600_000), 3_600_000);
  assert.equal(pass(-3_600_000, -3_600_000), 3_600_000);
  assert.equal(pass(100, 100), 3_600_100);
});

test("readings that lag now and then do not make time run faster", () => {
  const pass = clocks();
  let counted;
  for (let step = 0; step < 100; step++) counted = step % 2 ? pass(110, 110) : pass(-100, -100);
  assert.equal(counted, 500);
});

test("readings stay exact after many jumps between 1970 and today", () => {
  const pass = clocks();
  for (let jump = 0; jump < 200; jump++) pass(0, jump % 2 ? 1e12 : -1e12);
  assert.ok(Number.isSafeInteger(pass(0, 0) * 1_000));
});
