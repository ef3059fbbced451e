/** The inputs whose value belongs to the recipe. */

import { useEffect, useState } from "preact/hooks";
import type { Editor } from "./editor.ts";

interface FieldProps {
  editor: Editor;
  label: string;
  value: string;
  /** Resolves to whether the recipe took the text. */
  commit: (text: string) => Promise<boolean>;
  rows?: number;
  list?: string;
  placeholder?: string;
}

/** Sends its text on Enter, or when it loses the focus. A refused text stays, and Escape drops it. */
export function Field({ editor, label, value, commit, rows, list, placeholder }: FieldProps) {
  const [draft, setDraft] = useState<string | null>(null);

  const send = async () => {
    if (draft === null || !editor.isTyping) return;
    editor.isTyping = false;
    const isTaken = draft === value || (await commit(draft));
    if (!isTaken) return void editor.refusedFields.add(label);

    editor.refusedFields.delete(label);
    setDraft((current) => (current === draft ? null : current));
  };
  useEffect(() => () => void editor.refusedFields.delete(label), [editor, label]);

  const props = {
    value: draft ?? value,
    placeholder,
    spellcheck: false,
    onInput: (event: { currentTarget: { value: string } }) => {
      editor.isTyping = true;
      setDraft(event.currentTarget.value);
    },
    onBlur: send,
    onKeyDown: (event: KeyboardEvent) => {
      if (event.key === "Escape") {
        editor.isTyping = false;
        editor.refusedFields.delete(label);
        setDraft(null);
      } else if (event.key === "Enter" && (!rows || event.ctrlKey || event.metaKey)) {
        editor.isTyping = true;
        send();
      }
    },
  };
  return (
    // biome-ignore lint/a11y/noLabelWithoutControl: either branch is a control
    <label class="field">
      <span>{label}</span>
      {rows ? <textarea rows={rows} {...props} /> : <input type="text" list={list} {...props} />}
    </label>
  );
}

interface ToggleProps {
  label: string;
  isOn: boolean;
  set: (isOn: boolean) => Promise<boolean> | undefined;
}

/** A checkbox that shows the author's choice at once, and the recipe's value when that has arrived. */
export function Toggle({ label, isOn, set }: ToggleProps) {
  const [wanted, setWanted] = useState<boolean | null>(null);

  const change = async (next: boolean) => {
    setWanted(next);
    await set(next);
    setWanted(null);
  };
  return (
    <label class="toggle">
      <input
        type="checkbox"
        checked={wanted ?? isOn}
        onChange={(event) => change(event.currentTarget.checked)}
      />
      {label}
    </label>
  );
}
