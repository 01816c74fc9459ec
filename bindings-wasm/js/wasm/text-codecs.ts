/** Jest's jsdom environment hides Node's `TextEncoder` and `TextDecoder`. This restores them where they are missing. */
export function restoreTextCodecs(): void {
  if (globalThis.TextEncoder && globalThis.TextDecoder) return;
  const util = globalThis.process?.getBuiltinModule?.("node:util");
  globalThis.TextEncoder ??= util?.TextEncoder as typeof TextEncoder;
  globalThis.TextDecoder ??= util?.TextDecoder as typeof TextDecoder;
}
