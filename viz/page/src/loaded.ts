/** Loads a part of the page's data, and again when the data or the key changes. */

import { useEffect, useState } from "preact/hooks";
import type { Store } from "./store.ts";

/** Returns `undefined` until the value of this key has loaded. A live page keeps it while it reloads. */
export function useLoaded<T>(
  store: Store,
  key: string | number,
  load: () => Promise<T>,
): T | undefined {
  const [loaded, setLoaded] = useState<{ key: typeof key; value: T }>();
  const [turns] = useState({ key, asked: 0, shown: 0 });
  turns.key = key;

  // A live page may change faster than a picture is drawn, so any newer answer is shown.
  useEffect(() => {
    const turn = ++turns.asked;
    const show = (value: T) => {
      if (key !== turns.key || turn < turns.shown) return;
      turns.shown = turn;
      setLoaded({ key, value });
    };
    load().then(show, (error) => store.fail(error));
  }, [store, key, store.data?.version]);
  return loaded?.key === key ? loaded.value : undefined;
}
