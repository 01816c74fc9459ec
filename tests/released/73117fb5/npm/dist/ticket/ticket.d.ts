import type { Token } from "../vocabulary.js";
export declare class Ticket {
    readonly name: string;
    readonly token: Token;
    constructor(text: string);
    expose(): string;
    toString(): string;
}
