/** Waits until `work` has ended in any way, for at most `limit` ms. */
export function briefly(work: Promise<unknown>, limit: number): Promise<void> {
  return new Promise((resolve) => {
    const timer = setTimeout(resolve, limit);
    const ended = () => (clearTimeout(timer), resolve());
    work.then(ended, ended);
  });
}
