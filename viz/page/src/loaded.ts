/** Loads a part of the page's data, and again when the data or the key changes. */

import { useEffect, useState } from "preact/hooks";
import type { Store } from "./store.ts";

/** Returns `undefined` at first, and the previous value while the next one loads. */
export function useLoaded<T>(
  store: Store,
  key: string | number,
  load: () => Promise<T>,
): T | undefined {
  const [value, setValue] = useState<T>();
  const [turns] = useState({ asked: 0, shown: 0 });

  // A live page may change faster than a picture is drawn, so any newer answer is shown.
  useEffect(() => {
    const turn = ++turns.asked;
    const show = (loaded: T) => {
      if (turn > turns.shown) setValue(loaded);
      turns.shown = Math.max(turn, turns.shown);
    };
    load().then(show, (error) => store.fail(error));
  }, [store, key, store.data?.version]);
  return value;
}
