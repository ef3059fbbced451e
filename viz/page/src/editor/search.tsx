/** Finds a function, and lists each route to it. Choosing one ticks it. */

import { useEffect, useRef, useState } from "preact/hooks";
import { key, type Match, type Path } from "./data.ts";
import type { Editor } from "./editor.ts";

/** The pause between two keys of a fast typist is shorter. */
const TYPING_PAUSE_MS = 200;

/** Returns what a text finds; null until that is known. */
export function useMatches(editor: Editor, text: string): Match[] | null {
  const [found, setFound] = useState<{ text: string; matches: Match[] } | null>(null);

  useEffect(() => {
    if (text.trim() === "") return setFound(null);
    const ask = async () => setFound({ text, matches: await editor.search(text) });
    const timer = setTimeout(ask, TYPING_PAUSE_MS);
    return () => clearTimeout(timer);
  }, [editor, text]);

  return found?.text === text ? found.matches : null;
}

export function Search({ editor }: { editor: Editor }) {
  const [text, setText] = useState("");
  const input = useRef<HTMLInputElement>(null);
  const matches = useMatches(editor, text);

  const choose = (path: Path) => {
    setText("");
    input.current?.focus();
    editor.pick(path, "drawn");
  };

  const onKeyDown = async (event: KeyboardEvent & { currentTarget: HTMLElement }) => {
    const stops = [...event.currentTarget.querySelectorAll<HTMLElement>("input, button")];
    const position = stops.indexOf(event.target as HTMLElement);

    if (event.key === "ArrowDown" || event.key === "ArrowUp") {
      event.preventDefault();
      stops[position + (event.key === "ArrowDown" ? 1 : -1)]?.focus();
    } else if (event.key === "Escape") {
      setText("");
      input.current?.focus();
    } else if (event.key === "Enter" && position === 0 && text.trim() !== "") {
      const first = (matches ?? (await editor.search(text)))[0]?.routes[0];
      if (first) choose(first.path);
    }
  };

  return (
    <search onKeyDown={onKeyDown}>
      <input
        id="search"
        ref={input}
        type="text"
        aria-label="Find a function"
        placeholder="Find a function ( / )"
        autocomplete="off"
        spellcheck={false}
        value={text}
        onInput={(event) => setText(event.currentTarget.value)}
      />
      {!matches && text.trim() !== "" && <p class="quiet">Searching…</p>}
      {matches && (
        <div class="matches">
          {matches.length === 0 && <p class="quiet">No step has that in its name.</p>}
          {matches.map((match) => (
            <Routes key={match.title} match={match} choose={choose} />
          ))}
        </div>
      )}
    </search>
  );
}

function Routes({ match, choose }: { match: Match; choose: (path: Path) => void }) {
  return (
    <div>
      <h2>{match.title}</h2>
      {match.routes.map(({ path, titles }) => (
        <button key={key(path)} type="button" class="route" onClick={() => choose(path)}>
          {titles.join(" › ")}
        </button>
      ))}
      {match.has_more_routes && <p class="quiet">Longer routes are in the tree.</p>}
      {match.routes.length === 0 && (
        <p class="quiet">No call leads here. Select a step, and enter this name under “Edge to”.</p>
      )}
    </div>
  );
}
