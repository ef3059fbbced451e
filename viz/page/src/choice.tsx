/** A line that selects requests; pressed once more, it lets them go. */

import type { ComponentChildren } from "preact";
import { EVERYTHING } from "./address.ts";
import type { Store } from "./store.ts";

export function Choice({
  store,
  by,
  value,
  children,
  beside,
  isChosen = store.view.selection[by].trim() === value,
}: {
  store: Store;
  /** The part of the selection that it sets. */
  by: "find" | "answer";
  value: string;
  children: ComponentChildren;
  /** What stands in the same line and does something else. */
  beside?: ComponentChildren;
  isChosen?: boolean;
}) {
  const choose = () => {
    // Its count is of all requests, so it replaces the selection.
    store.select(isChosen ? { [by]: "" } : { ...EVERYTHING, [by]: value });
    if (!isChosen) showPicture();
  };
  return (
    <li class={isChosen ? "chosen" : ""}>
      <button type="button" aria-pressed={isChosen} title="Select these requests" onClick={choose}>
        {children}
      </button>
      {beside}
    </li>
  );
}

/** In a narrow window the picture is below the lists, where a change would go unnoticed. */
export function showPicture() {
  const [lists, picture] = ["main > .left", "main > .right"].map((it) =>
    document.querySelector(it),
  );
  if (!lists || !picture) return;
  const isBelow = picture.getBoundingClientRect().top >= lists.getBoundingClientRect().bottom - 1;
  if (!isBelow) return;

  // Both change their height when the selection has loaded. Follow the picture until the user acts.
  const observer = new ResizeObserver(() => picture.scrollIntoView());
  observer.observe(lists);
  observer.observe(picture);
  for (const action of ["wheel", "pointerdown", "keydown", "resize"]) {
    addEventListener(action, () => observer.disconnect(), { once: true, capture: true });
  }
}
