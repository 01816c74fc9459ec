export declare class FenceTimeoutError extends Error {
    readonly name = "FenceTimeoutError";
}
export declare class CommitUnknownError extends Error {
    readonly name = "CommitUnknownError";
}
