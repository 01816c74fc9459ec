import type { ExploreOptions, Report } from "./types.js";
export declare function explorePauses<T, R = T>(options: ExploreOptions<T, R>): Promise<Report>;
