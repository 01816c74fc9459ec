// A line for each test, the errors, and a last line that counts as cargo's does.
import { inspect } from "node:util";

export default async function* summary(events) {
  const count = { passed: 0, failed: 0 };
  for await (const { type, data } of events) {
    // A group passes and fails with its tests.
    if (data.details?.type === "suite") continue;
    if (type === "test:pass" && !data.skip) {
      count.passed++;
      yield `test ${data.name} ... ok\n`;
    } else if (type === "test:pass" || type === "test:fail") {
      count.failed++;
      yield `test ${data.name} ... FAILED\n${inspect(data.details?.error ?? "skipped")}\n`;
    } else if (type === "test:diagnostic" && /^(Error|Warning):/.test(data.message)) {
      yield `${data.message}\n`;
    } else if (type === "test:stderr") {
      yield data.message;
    }
  }
  yield `test result: ${count.failed ? "FAILED" : "ok"}. ${count.passed} passed; ${count.failed} failed;\n`;
}
