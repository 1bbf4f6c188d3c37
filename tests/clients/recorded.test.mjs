// The recorded requests of real tools keep all child rows and indexes.
// tools/rebuilds.test.mjs records them.
import assert from "node:assert/strict";
import { readdirSync, readFileSync } from "node:fs";
import test, { after } from "node:test";
import { startCluster } from "./kit/cluster.mjs";
import { checkMigration, dropTables, readStart } from "./kit/rebuilds.mjs";
import { parseRecording, play } from "./kit/recordings.mjs";

const files = readdirSync("recorded");
assert.ok(files.length > 0);
const cluster = await startCluster(1);
after(cluster.stop);

for (const file of files) {
  test(`the migration of ${file} succeeds`, async (t) => {
    const { before, exchanges, fails } = parseRecording(readFileSync(`recorded/${file}`, "utf8"));
    await dropTables(cluster.sql);
    await cluster.sql(...before);
    const start = await readStart(cluster.sql);
    const error = await play(cluster, exchanges);
    t.diagnostic(await checkMigration(cluster.sql, start, { error, fails }));
  });
}
