/** The main finding, above everything else: the first of `raftlens slow`. A live page has no report, and
 * shows its costliest cause. */

import type { ComponentChildren } from "preact";
import { useMemo } from "preact/hooks";
import { EVERYTHING } from "./address.ts";
import { openExample } from "./answers.tsx";
import { inShownZone } from "./moments.ts";
import type { Store } from "./store.ts";
import { counted, duration, percent, plain } from "./units.ts";
import { grouped, mostFrequentVerdict } from "./whys.tsx";

export function Headline({ store }: { store: Store }) {
  const { data } = store;
  const groups = useMemo(
    () => (data?.live ? grouped(data, Uint32Array.from(data.rows.id.keys())) : []),
    [data],
  );
  if (!data) return null;
  const [answer] = data.answers ?? [];
  if (answer) {
    const local = (text: string) => plain(inShownZone(text, BigInt(data.base_ns)));
    return (
      <Banner
        store={store}
        label={answer.label}
        headline={local(answer.headline)}
        evidence={answer.evidence.map(local)}
        help={answer.help[0]}
      >
        {answer.example !== null && (
          <button type="button" class="example" onClick={() => openExample(store, answer)}>
            Open example
          </button>
        )}
        {answer.example !== null && <Why store={store} row={answer.example} />}
        {answer.rows.length > 0 && (
          <button
            type="button"
            class="select"
            onClick={() => store.select({ ...EVERYTHING, answer: answer.word })}
          >
            Select {counted(answer.rows.length, "request")}
          </button>
        )}
      </Banner>
    );
  }
  const first = groups.find((group) => !group.why.tail);
  if (!first) {
    const text =
      data.whys.length > 0 || data.budgets.some((it) => it.population === "requests")
        ? "No statistically significant cause of slow requests"
        : "No slow or failed requests";
    return (
      <section class="headline none" aria-label="Main finding">
        <h2>{text}</h2>
      </section>
    );
  }
  const share = percent(
    first.total /
      Math.max(
        groups.reduce((sum, it) => sum + it.total, 0),
        1,
      ),
  );
  const { sentence = "", row = first.slowest } = mostFrequentVerdict(data, first.rows) ?? {};
  const { title, cause, next } = first.why;
  return (
    <Banner
      store={store}
      label={sentence.startsWith(title) ? "" : cause}
      headline={plain(sentence)}
      evidence={[
        `${counted(first.rows.length, "request")}, ${duration(first.total)} total: ${share} of the time of slow and failed requests`,
      ]}
      help={next}
    >
      <button
        type="button"
        class="example"
        onClick={() => store.go({ request: data.rows.id[row] ?? "", beside: "" })}
      >
        Open example
      </button>
      <Why store={store} row={row} />
      <button
        type="button"
        class="select"
        onClick={() => store.select({ ...EVERYTHING, why: cause })}
      >
        Select {counted(first.rows.length, "request")}
      </button>
    </Banner>
  );
}

/** Opens an example as a sequence diagram. */
function Why({ store, row }: { store: Store; row: number }) {
  const request = store.data?.rows.id[row] ?? "";
  return (
    <button type="button" onClick={() => store.go({ request, beside: "", sequence: true })}>
      Draw example
    </button>
  );
}

interface BannerProps {
  store: Store;
  label: string;
  headline: string;
  evidence: string[];
  help: string | undefined;
  children: ComponentChildren;
}

function Banner({ store, label, headline, evidence, help, children }: BannerProps) {
  // An open request needs the room.
  const isBrief = store.view.request !== "";
  return (
    <section class="headline" aria-label="Main finding">
      <div>
        <h2>
          {label && <b class="kind">{plain(label, 80)}: </b>}
          <span class="sentence">{headline}</span>
        </h2>
        {!isBrief && evidence.length > 0 && (
          <p class="evidence" title={evidence.join("\n")}>
            {evidence.join(" · ")}
          </p>
        )}
        {!isBrief && help && <p class="step">{plain(help)}</p>}
      </div>
      <div class="tools">{children}</div>
    </section>
  );
}
