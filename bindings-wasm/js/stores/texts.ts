/** Expands the placeholders in a script or statement from the module: see bindgen/texts.mjs. */
export function expand(text: string, texts: Record<string, string>): string {
  return text.replaceAll(/\{\{([^\s}]+) *\}\}/g, (_, name: string) => texts[name]!);
}
