import type { Held, Instant, Token } from "./vocabulary.js";
export declare abstract class Machine<Input, Output> {
    handle(now: Instant, input: Input): void;
    poll(): Output;
    held(now: Instant): Held | undefined;
    releaseFoundGone(): boolean;
    remember(seen: Token): void;
}
