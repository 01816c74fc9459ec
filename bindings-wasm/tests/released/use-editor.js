// The React hook as the manual of 032ec2e2 printed it. Applications have copied it.
import { useEffect, useState } from "react";
import { Election, LeaseLostError } from "tenure/http";

export function useEditor(store, name) {
  const [state, setState] = useState({});
  useEffect(() => {
    const election = new Election(store, name);
    const unmounted = new AbortController();
    const { signal } = unmounted;
    const update = (change) => signal.aborted || setState((old) => ({ ...old, name, ...change }));
    async function edit(lease) {
      const ended = AbortSignal.any([signal, lease.signal]);
      addEventListener("pagehide", () => lease.release(), { signal: ended });
      update({ lease });
      if (!ended.aborted) await new Promise((stop) => ended.addEventListener("abort", stop));
      update({ lease: undefined });
    }
    async function campaign() {
      const unlessLost = (error) => error instanceof LeaseLostError || Promise.reject(error);
      while (!signal.aborted) await election.campaign("", { signal }, edit).catch(unlessLost);
    }
    async function observe() {
      for await (const leader of election.leaders({ signal })) update({ editor: leader?.value });
    }
    Promise.all([campaign(), observe()]).catch((error) => update({ error, editor: undefined }));
    return () => {
      unmounted.abort();
      setState({});
    };
  }, [store, name]);
  return state.name === name ? state : {}; // { lease, editor, error }
}
