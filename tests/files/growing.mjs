// growing.mjs LINK: Node.js reads the commit of its last stat(), whichever threads of its pool make the calls.
import assert from "node:assert/strict";
import fs from "node:fs/promises";
import { DatabaseSync } from "node:sqlite";

const BINDING_MS = 2000;
const link = process.argv[2];
const db = new DatabaseSync(link, { timeout: 60000 });
const grow = () => db.exec("INSERT INTO t VALUES (zeroblob(20000))");

for (let rounds = 0; rounds < 8; ) {
  await fs.stat(link);
  grow();
  const start = performance.now();
  const { size } = await fs.stat(link);
  grow();
  const content = await fs.readFile(link);
  if (performance.now() - start < BINDING_MS) {
    assert.equal(content.length, size);
    assert.equal(content.readUInt32BE(28) * 4096, size); // the header's count of pages
    rounds++;
  }
}
