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

/** Returns the data `types`, and the `functions` and classes, from the texts of several modules' `.d.ts` files. */
export function declarations(texts) {
  const bodies = texts.map((text) => /^declare namespace wasm_bindgen \{\n(.*?)^\}/ms.exec(text)[1]);
  const all = bodies.flatMap((body) => body.replaceAll(/^ {4}(\/\* [et]slint.*\n)?/gm, "").split("\n\n"));
  const blocks = [...new Set(all.map((block) => block.trim()))];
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
