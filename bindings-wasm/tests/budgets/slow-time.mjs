// Slows down this process's timers and clocks, so that a waiter is woken before it polls, even on a busy machine.
// Import this first, because the package keeps the functions that it finds when it is loaded.

/** The first poll is then due after 5 s. */
const FACTOR = 250;
const LONGEST_DELAY = 2 ** 31 - 1;

const realSetTimeout = setTimeout;
const realNow = performance.now.bind(performance);

globalThis.setTimeout = (callback, delay = 0, ...args) =>
  realSetTimeout(callback, Math.min(delay * FACTOR, LONGEST_DELAY), ...args);
performance.now = () => realNow() / FACTOR;
Date.now = () => Math.floor(performance.timeOrigin + performance.now());
