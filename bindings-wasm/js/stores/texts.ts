/** Expands the placeholders in a script, statement or message from the module: see bindgen/texts.mjs. */
export function expand(text: string, texts: Record<string, string>): string {
  return text.replaceAll(/\{\{([^\s}]+) *\}\}/g, (all, name: string) => texts[name] ?? all);
}
