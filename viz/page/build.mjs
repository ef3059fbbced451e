// Builds the pages in dist/: each is one file with its program, its style and a policy that lets nothing else run.
// `--check` compares with what is committed; `--test` builds the tests into built/.
import { createHash } from "node:crypto";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { build } from "esbuild";

const SHARED = { bundle: true, charset: "utf8", logLevel: "warning", target: "es2022" };
/** Each page with its sources, and what it contains of others; their licences ask to be named. */
const PAGES = [
  {
    target: "dist/page.html",
    folder: "src",
    libraries: ["preact", "uplot", "@tanstack/virtual-core"],
  },
  { target: "dist/metrics.html", folder: "src/dashboard", libraries: ["preact"] },
  { target: "dist/editor.html", folder: "src/editor", libraries: ["preact"] },
];

/** Beside the tests: what draws the README's picture, and what measures. */
const PROGRAMS = ["picture.ts", "measure.ts", "flood.ts"];

async function bundle(entry) {
  const result = await build({
    ...SHARED,
    entryPoints: [entry],
    format: "iife",
    jsx: "automatic",
    jsxImportSource: "preact",
    legalComments: "none",
    minify: true,
    write: false,
  });
  // Nothing in it may end the element that it stands in.
  return result.outputFiles[0].text.trim().replaceAll("</script", "<\\/script");
}

function hash(text) {
  return `'sha256-${createHash("sha256").update(text).digest("base64")}'`;
}

function licences(libraries) {
  const texts = libraries.map((name) => {
    const { version, license } = JSON.parse(readFileSync(`node_modules/${name}/package.json`));
    const text = readFileSync(`node_modules/${name}/LICENSE`, "utf8").trim();
    return `${name} ${version} (${license})\n${text}`;
  });
  return texts.join("\n\n").replaceAll("--", "- -");
}

async function page({ folder, libraries }) {
  const [program, style] = await Promise.all([
    bundle(`${folder}/main.tsx`),
    bundle(`${folder}/style.css`),
  ]);
  const policy = [
    "default-src 'none'",
    `script-src ${hash(program)}`,
    `style-src ${hash(style)}`,
    "connect-src 'self'",
    "img-src data:",
    "base-uri 'none'",
    "form-action 'none'",
  ].join("; ");
  return readFileSync(`${folder}/page.html`, "utf8")
    .replace("POLICY", () => policy)
    .replace("LICENCES", () => licences(libraries))
    .replace("STYLE", () => style)
    .replace("PROGRAM", () => program);
}

async function tests() {
  const entryPoints = ["test", "browser"].flatMap((folder) =>
    readdirSync(folder)
      .filter((name) => name.endsWith(".test.ts") || PROGRAMS.includes(name))
      .map((name) => `${folder}/${name}`),
  );
  await build({
    ...SHARED,
    entryPoints,
    format: "esm",
    outbase: ".",
    outdir: "built",
    packages: "external",
    platform: "node",
  });
}

function check(target, built) {
  if (readFileSync(target, "utf8") !== built) {
    console.error(`${target} is not what src/ gives: run npm run build, and commit it`);
    process.exit(1);
  }
  console.log(`${target} is what src/ gives`);
}

function save(target, built) {
  mkdirSync("dist", { recursive: true });
  writeFileSync(target, built);
  console.log(`${target}: ${built.length} bytes`);
}

if (process.argv.includes("--test")) {
  await tests();
} else {
  const finish = process.argv.includes("--check") ? check : save;
  for (const one of PAGES) finish(one.target, await page(one));
}
