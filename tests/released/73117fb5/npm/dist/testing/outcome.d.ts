export declare class ExplorationError extends Error {
    readonly replay: string | undefined;
    readonly name = "ExplorationError";
}
