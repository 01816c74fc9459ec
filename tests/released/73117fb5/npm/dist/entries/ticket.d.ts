import "../generated/modules/ticket.js";
export { detach, extend, release } from "../ticket/operations.js";
export type { ExtendOptions, TicketOptions } from "../ticket/operations.js";
export { Ticket } from "../ticket/ticket.js";
