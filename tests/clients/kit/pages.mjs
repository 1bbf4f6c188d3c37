// The code blocks of the manual.
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";

// Returns block `n` of this kind in the section of docs/PAGE.md that has this title.
export function block(page, title, kind, n = 1) {
  const sections = readFileSync(`${process.env.SOURCE}/docs/${page}.md`, "utf8").split(/^## /m);
  const section = sections.find((text) => text.startsWith(`${title}\n`)) ?? "";
  const found = [...section.matchAll(/^```(\w+)\n(.*?)^```$/gms)].filter((match) => match[1] === kind)[n - 1];
  assert.ok(found, `docs/${page}.md has no block ${n} of the kind ${kind} in "${title}"`);
  return found[2];
}
