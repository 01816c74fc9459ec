// Reports in the format of Rust's tests: a line for each test, the list of failures, and the totals.
import { basename } from "node:path";
import { inspect } from "node:util";

const FILTERED_OUT = "test name does not match pattern";

/** An error and the store's errors behind it, so that a server's refusal does not look like a timeout. */
function messages(error) {
  if (typeof error?.message !== "string") return inspect(error);
  return `${error.name}: ${error.message}${error.cause?.failure ? `\nError: ${messages(error.cause)}` : ""}`;
}

export default async function* summary(events) {
  let passed = 0;
  let unfinished = 0;
  const failures = [];
  for await (const { type, data } of events) {
    const error = data.details?.error;
    // Once a test has failed, Node does not report the crash of its file's process as another failure.
    if (type === "test:enqueue") unfinished++;
    if (type === "test:complete") unfinished--;
    if (type === "test:complete" && (error?.signal || error?.exitCode > 1)) {
      failures.push(`\n---- ${basename(data.name)} ----\nended with ${error.signal ?? error.exitCode}\n`);
    }
    // A group passes and fails with its tests, unless its own code has failed.
    if (data.details?.type === "suite" && (!error || error.failureType === "subtestsFailed")) continue;
    if (data.skip === FILTERED_OUT) continue;
    if (type === "test:pass" && !data.skip) {
      passed++;
      yield `test ${data.name} ... ok\n`;
    } else if (type === "test:pass" || type === "test:fail") {
      const cause = error?.failureType === "testCodeFailure" ? error.cause : error?.failureType;
      failures.push(`\n---- ${basename(data.file ?? "")}::${data.name} ----\n${messages(cause)}\n`);
      yield `test ${data.name} ... FAILED\n${inspect(error ?? "skipped")}\n`;
    } else if (type === "test:diagnostic" && /^(Error|Warning):/.test(data.message)) {
      // An error outside every test must not hide behind a test that only timed out.
      if (data.message.startsWith("Error:")) failures.push(`\n---- outside a test ----\n${data.message}\n`);
      yield `${data.message}\n`;
    } else if (type === "test:stderr") {
      yield data.message;
    }
  }
  if (failures.length && unfinished > 0) failures.push(`\n---- outside a test ----\n${unfinished} tests did not end\n`);
  if (failures.length) yield `\nfailures:\n${failures.join("")}\n`;
  yield `test result: ${failures.length ? "FAILED" : "ok"}. ${passed} passed; ${failures.length} failed;\n`;
}
