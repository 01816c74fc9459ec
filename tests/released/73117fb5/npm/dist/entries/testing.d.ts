import "../generated/modules/testing.js";
export { explorePauses } from "../testing/explore.js";
export { lose } from "../testing/lose.js";
export { ExplorationError } from "../testing/outcome.js";
export { checkpoint } from "../testing/side.js";
export type { ExploreOptions, Outcome, Report } from "../testing/types.js";
