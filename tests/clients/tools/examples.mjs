// Imports the examples of docs/use/javascript.md. Only their addresses are those of the test.
import { writeFileSync } from "node:fs";
import { block } from "../kit/pages.mjs";

let count = 0;

// `urls` replaces the example's list of nodes, or with its first element the forwarder.
export function importExample(title, urls, token) {
  const file = `example_${++count}.mjs`;
  const text = block("use/javascript", title, "js").replace(/(?<=^const nodes = ).*\]/m, JSON.stringify(urls)).replace("http://127.0.0.1:4000", urls[0]);
  writeFileSync(file, text);
  process.env.TOKEN = token;
  return import(`../${file}`);
}
