import "./embedded.js";
export * from "../cloudflare.js";
