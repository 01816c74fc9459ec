// The React hooks on `editingTurn` as the manual of 0.1.3 printed them. Applications have copied them.
import { useEffect, useMemo, useRef, useSyncExternalStore } from "react";
import { editingTurn } from "tenure/http";

export function useEditor(store, name, load) {
  const latest = useRef(load);
  useEffect(() => void (latest.current = load));
  const turn = useMemo(
    () => editingTurn(store, name, { load: (...args) => latest.current(name, ...args) }),
    [store, name],
  );
  return [useSyncExternalStore(turn.subscribe, turn.getSnapshot, turn.getSnapshot), turn];
}

// `write` is as for `save`, or null while nothing is unsaved.
export function useLastSave(turn, write) {
  const latest = useRef(write);
  useEffect(() => void (latest.current = write));
  useEffect(() => {
    const save = () => latest.current && turn.save(latest.current).catch(console.error);
    addEventListener("pagehide", save);
    return () => {
      removeEventListener("pagehide", save);
      save();
    };
  }, [turn]);
}
