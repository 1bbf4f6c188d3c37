// Knex, as docs/use/javascript.md sets it up, writes through each proxy while the nodes of a cluster with HTTPS and a token die.
import assert from "node:assert/strict";
import test, { after } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { startCluster } from "../kit/cluster.mjs";
import { eventually } from "../kit/processes.mjs";
import { startForwarder, startNginx, WITHOUT_NGINX } from "../kit/proxies.mjs";
import { importExample } from "./examples.mjs";

const KILLS = 20;
const WRITES_BETWEEN = 10;

const cluster = await startCluster(3, []);
after(cluster.stop);

// Write n stores the row n: once as a single statement if n is odd, else twice in a transaction. The table has no key that could hide a repetition.
function startWriter(db, table) {
  const writer = { acknowledged: [], failed: new Map(), longestMs: 0 };
  const twice = (n) => async (tx) => {
    await tx(table).insert({ n });
    await tx(table).insert({ n });
  };
  let isStopped = false;
  const ended = (async () => {
    for (let n = 1, last = Date.now(); !isStopped; n++) {
      try {
        await (n % 2 ? db(table).insert({ n }) : db.transaction(twice(n)));
        writer.acknowledged.push(n);
        writer.longestMs = Math.max(writer.longestMs, Date.now() - last);
        last = Date.now();
      } catch (error) {
        writer.failed.set(n, error.code ?? error.name);
        await sleep(20); // as a program that does not spin
      }
    }
  })();
  return Object.assign(writer, {
    goesOn() {
      const goal = writer.acknowledged.length + WRITES_BETWEEN;
      return eventually("acknowledged writes", () => writer.acknowledged.length >= goal);
    },
    stop() {
      isStopped = true;
      return ended;
    },
  });
}

async function checkRows(table, { acknowledged, failed }) {
  const stored = new Map(await cluster.sql(`SELECT n, count(*) FROM ${table} GROUP BY n`));
  assert.deepEqual(acknowledged.filter((n) => !stored.has(n)), [], "acknowledged writes are lost");
  assert.deepEqual([...stored].filter(([n, count]) => count !== 2 - n % 2), [], "writes are doubled, or half done");
  const undone = ["SQLITE_ABORT", "UNAVAILABLE"];
  assert.deepEqual([...failed].filter(([n, code]) => stored.has(n) && undone.includes(code)), [], "writes are done, although their errors deny it");
}

function summary({ acknowledged, failed, longestMs }) {
  const counts = Array.from(Map.groupBy(failed.values(), String), ([code, errors]) => `${errors.length} ${code}`);
  return `${acknowledged.length} writes, errors: ${counts.join(", ") || "none"}; longest pause ${longestMs} ms`;
}

const PROXIES = [
  ["forwarder", () => startForwarder([...cluster.urls, "--ca-cert", cluster.ca]), false],
  ["nginx", () => startNginx(cluster.urls, cluster.ca), WITHOUT_NGINX],
];

for (const [name, startProxy, skip] of PROXIES) {
  test(`through ${name}, Knex loses and doubles no write in ${KILLS} kills of the leader and restarts of all nodes`, { skip }, async (t) => {
    await cluster.sql(`CREATE TABLE ${name} (n)`);
    const proxy = await startProxy();
    const { db } = await importExample("Knex", [proxy.url], cluster.token);
    const writer = startWriter(db, name);
    t.after(() => writer.stop().then(() => db.destroy()).then(() => proxy.stop("SIGKILL")));

    for (let kills = 0; kills < KILLS; kills++) {
      await writer.goesOn();
      const leader = await cluster.leader();
      await cluster.nodes[leader].stop("SIGKILL");
      await writer.goesOn();
      cluster.startNode(leader);
    }
    t.diagnostic(`after the kills: ${summary(writer)}`);

    // The second outage lasts until Knex has got an error of the proxy.
    for (const isLong of [false, true]) {
      await cluster.leader();
      await cluster.stop();
      const before = writer.failed.size;
      if (isLong) await eventually("an error", () => [...writer.failed.values()].slice(before).some((code) => !code.startsWith("SQLITE_")));
      cluster.urls.forEach((_, i) => cluster.startNode(i));
      await writer.goesOn();
      t.diagnostic(`after a ${isLong ? "long" : "short"} outage: ${summary(writer)}`);
    }
    await writer.stop();
    await checkRows(name, writer);
  });
}
