// Loaded before the server, which answers 500 to whoever reads an item that is not there, unless he asks across partitions.
const { Server } = require("node:http");

const { emit } = Server.prototype;
Server.prototype.emit = function (event, request, ...rest) {
  if (event === "request") request.headers["x-ms-documentdb-query-enablecrosspartition"] = "true";
  return emit.call(this, event, request, ...rest);
};
