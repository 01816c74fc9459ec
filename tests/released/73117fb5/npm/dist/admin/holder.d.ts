import type { Token } from "../vocabulary.js";
export interface Holder {
    token?: Token;
    remaining?: number;
    host?: string;
    pid?: number;
    label?: string;
    since?: Date;
}
export interface LockStatus {
    name: string;
    held: boolean;
    shared: boolean;
    holders: Holder[];
    warnings: string[];
    waitingWriter?: Holder;
}
