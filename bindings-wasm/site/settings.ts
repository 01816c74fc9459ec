/** What a run can be set to. Times are in seconds. */
export interface Settings {
  /** When client B starts to ask for the lock. */
  startB: number;
  /** Client A freezes just before its first write from this time on, for `pause`. */
  pauseAt: number;
  pause: number;
  /** Client A cannot reach the lock store from this time on, for `cut`. It can reach the database. */
  cutAt: number;
  cut: number;
  /** The rate of the store's clock. */
  speed: number;
  /** The store's first reply to A is lost. */
  lost: boolean;
  /** The store is three servers, and the second loses its data at `forgetsAt`. */
  forgets: boolean;
  forgetsAt: number;
  /** A server that lost its data refuses to vote. */
  abstains: boolean;
  /** The database checks tokens. */
  fence: boolean;
  /** A new holder registers its token with the database before it reads. */
  install: boolean;
}

export const DEFAULTS: Settings = {
  startB: 5.5,
  pauseAt: 6,
  pause: 0,
  cutAt: 6,
  cut: 0,
  speed: 1,
  lost: false,
  forgets: false,
  forgetsAt: 4.6,
  abstains: false,
  fence: false,
  install: true,
};

export interface Preset {
  title: string;
  /** The first step's text, until the reader changes a setting. */
  text: string;
  settings: Partial<Settings>;
}

export const PAUSE: Preset = {
  title: "A pause",
  text: "In this run, client A freezes at the worst moment, as a process does in a long garbage collection or when its virtual machine is moved.",
  settings: { pause: 15.5 },
};

export const PRESETS: Record<string, Preset> = {
  pause: PAUSE,
  reply: {
    title: "A lost reply",
    text: "In this run, the store grants the lock but its reply is lost. The client repeats the same request and gets the same token, so the lock is not left with a holder that does not know it.",
    settings: { lost: true },
  },
  clock: {
    title: "A fast clock",
    text: "In this run, the store's clock is far too fast and client A is cut off from the store. The lease expires there while A has every reason to trust it.",
    settings: { speed: 2.5, cutAt: 6, cut: 24, startB: 6.2 },
  },
  redlock: {
    title: "A server loses its data",
    text: "In this run, a majority of three servers grants the lock (RedLock), and one of them restarts empty. Two clients get the same token, so even fencing cannot tell them apart.",
    settings: { forgets: true, startB: 5.7, fence: true },
  },
  install: {
    title: "A fence raised too late",
    text: "In this run, the database checks tokens, but learns a new holder's token only with its first write. Until then, the old holder can still write.",
    settings: { pause: 13.5, fence: true, install: false },
  },
};
