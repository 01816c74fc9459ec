import "./imported-workerd.js";

export * from "../slim.js";
