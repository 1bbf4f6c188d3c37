// Real tools change a column of two parent tables: on an SQLite file, and on a cluster.
// With the variable RECORD, the test writes their requests into tests/clients/recorded:
//   RECORD=yes tests/clients/run_tests . build/release/bin tools/rebuilds.test.mjs
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import test, { after } from "node:test";
import { createClient } from "@libsql/client";
import { startCluster } from "../kit/cluster.mjs";
import { changedParents, checkMigration, dropTables, dump, PARENTS, readKept, readStart } from "../kit/rebuilds.mjs";
import { formatRecording, startRecorder } from "../kit/recordings.mjs";
import { drizzle, MIGRATIONS, versionOf } from "./migrations.mjs";

const cluster = await startCluster(1);
after(cluster.stop);

const onFile = (url) => async (...statements) => {
  const client = createClient({ url });
  const results = await client.batch(statements).finally(() => client.close());
  return results.at(-1).rows.map((row) => Array.from(row));
};

// The tool creates its tables in a file. Returns the statements that make them again, with rows.
async function prepare(migration, url) {
  const { status, output } = await migration.create(url);
  assert.equal(status, 0, output);
  await onFile(url)(...PARENTS.flatMap(migration.rows));
  return dump(onFile(url));
}

async function changeCluster(migration, before) {
  await dropTables(cluster.sql);
  await cluster.sql(...before);
  const start = await readStart(cluster.sql);
  const { url, lines, stop } = await startRecorder(cluster);
  return { start, lines, ...await migration.change(url).finally(stop) };
}

for (const [name, migration] of Object.entries(MIGRATIONS)) {
  test(`${name} changes a column of two parent tables`, async (t) => {
    const { fails, loses } = migration;
    const url = `file:${name}.db`;
    const before = await prepare(migration, url);

    await t.test(`on a file it ${loses ? "deletes" : "keeps"} child rows${fails ? ", and fails" : ""}`, async () => {
      const start = await readStart(onFile(url));
      const { status, output } = await migration.change(url);
      if (loses) assert.deepEqual([status, (await readKept(onFile(url))).rows.teams_notes], [0, []], output);
      else await checkMigration(onFile(url), start, { error: status === 0 ? undefined : output, fails });
    });

    await t.test("on a cluster it keeps all rows and indexes", async (t) => {
      const { start, lines, status, output } = await changeCluster(migration, before);
      if (process.env.RECORD) {
        const comment = `${versionOf(migration.tool)}. tools/rebuilds.test.mjs writes this file, and kit/recordings.mjs explains its lines.`;
        writeFileSync(`${process.env.SOURCE}/tests/clients/recorded/${name}.txt`, formatRecording({ comment, fails, before, lines }));
      }
      t.diagnostic(await checkMigration(cluster.sql, start, { error: status === 0 ? undefined : output, fails }));
    });

    if (!fails) return;
    await t.test("a second run changes the second table", async () => {
      const start = await readKept(cluster.sql);
      const { url, stop } = await startRecorder(cluster);
      await migration.change(url).finally(stop);
      assert.deepEqual([await readKept(cluster.sql), await changedParents(cluster.sql)], [start, PARENTS]);
    });
  });
}

for (const [command, status, isPrinted] of [["push", 0, true], ["migrate", 1, false]]) {
  test(`drizzle-kit ${command} with the dialect turso changes nothing, and ends with status ${status}`, async () => {
    const migration = drizzle(command, "turso");
    const ended = await changeCluster(migration, await prepare(migration, `file:turso_${command}.db`));
    assert.deepEqual([ended.status, ended.output.includes("syntax error")], [status, isPrinted], ended.output);
    assert.deepEqual([await readKept(cluster.sql), await changedParents(cluster.sql)], [ended.start, []]);
  });
}
