// Turns the declarations that wasm-bindgen collected into TypeScript. Those that come from src/js/declare.rs are still
// spelled as in Rust.

const PRIMITIVES = {
  "()": "undefined",
  bool: "boolean",
  u8: "number",
  u32: "number",
  u64: "bigint",
  Entropy: "bigint",
  String: "string",
  Bytes: "Uint8Array",
};

/** Returns the data `types` and the module's `functions` and classes from the text of a `.d.ts` file. */
export function declarations(text) {
  const [, body] = /^declare namespace wasm_bindgen \{\n(.*?)^\}/ms.exec(text);
  const blocks = body.replaceAll(/^ {4}(\/\* [et]slint.*\n)?/gm, "").split("\n\n");
  const isFunction = (block) => /^export (function|class) /m.test(block);
  const types = blocks.filter((block) => !isFunction(block)).join("\n\n");
  return { types: types.split("\n").map(translateLine).join("\n"), functions: blocks.filter(isFunction).join("\n\n") };
}

function translateLine(line) {
  if (/^\s*(\/\*)?\*/.test(line)) return line;
  return line
    .replaceAll(/"[A-Z]/g, (start) => start.toLowerCase())
    .replaceAll(/(\w+): ([^"{;]+);/g, (_, name, type) => {
      const camelCase = name.replaceAll(/_(.)/g, (_, letter) => letter.toUpperCase());
      return `${camelCase}${/^Option\b/.test(type) ? "?" : ""}: ${translateType(type)};`;
    });
}

function translateType(type) {
  const [, outer, inner] = /^(Option|Vec)\s*<\s*(.*?)\s*>$/.exec(type) ?? [];
  if (outer === "Option") return `${translateType(inner)} | undefined`;
  if (outer === "Vec") return `Array<${translateType(inner)}>`;
  return PRIMITIVES[type] ?? type;
}
