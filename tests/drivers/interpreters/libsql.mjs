// The interpreter for @libsql/client: with clusterFetch(), and with a file: URL. Its arguments are the folder node_modules and the settings.
import { createRequire } from "node:module";
import { createInterface } from "node:readline";

const { createClient } = createRequire(`${process.argv[2]}/`)("@libsql/client");
const settings = JSON.parse(process.argv[3]);
const OUTCOMES = { SQLITE_ABORT: "failed", SQLITE_BUSY: "failed", UNAVAILABLE: "failed", TRANSACTION_CLOSED: "failed", OUTCOME_UNKNOWN: "unknown", CANCELLED: "unknown" };

let timeout; // of the running call, in seconds
let control; // cancels the running call
let transaction;

// Only the calls that must fail get a short timeout.
async function clusterOptions() {
  const { clusterFetch } = await import(`${settings.clients}/javascript/index.js`);
  const patient = clusterFetch(settings.endpoints);
  const fetch = async (request) => {
    const send = timeout ? clusterFetch(settings.endpoints, { timeout: 1000 * timeout }) : patient;
    return send(request.url, { method: request.method, headers: [...request.headers], body: await request.arrayBuffer(), signal: control.signal });
  };
  return { url: settings.endpoints.split(",")[0], fetch };
}

const db = createClient({ intMode: "bigint", ...(settings.file ? { url: `file:${settings.file}` } : await clusterOptions()) });

function decode(value) {
  if (value?.blob !== undefined) return Uint8Array.fromHex(value.blob);
  return value?.integer === undefined ? value : BigInt(value.integer);
}

function statementOf({ sql, values }) {
  return { sql, args: Array.isArray(values) ? values.map(decode) : Object.fromEntries(Object.entries(values).map(([name, value]) => [name, decode(value)])) };
}

const show = (value) => `${typeof value} ${value instanceof ArrayBuffer ? new Uint8Array(value).toHex() : value}`;

// On a file, the client has counters only for statements without rows.
function describe({ sql }, result) {
  const answer = { columns: result.columns, rows: result.rows.map((row) => Array.from(row, show)) };
  if (result.columns.length === 0 && /^(INSERT|REPLACE|UPDATE|DELETE)/.test(sql)) answer.changed = result.rowsAffected;
  if (result.columns.length === 0 && /^(INSERT|REPLACE)/.test(sql)) answer.rowid = String(result.lastInsertRowid);
  return answer;
}

function batch(statements, mode) {
  if (transaction) return transaction.batch(statements);
  return mode === "migrate" ? db.migrate(statements) : db.batch(statements, mode ? "write" : "deferred");
}

async function run({ call, statements: given, mode }) {
  const statements = given.map(statementOf);
  if (call === "execute") return describe(statements[0], await (transaction ?? db).execute(statements[0]));
  if (call === "batch") return { results: (await batch(statements, mode)).map((result, i) => ({ ...describe(statements[i], result), rowid: undefined })) };
  if (call === "script") {
    await (transaction ?? db).executeMultiple(statements.map(({ sql }) => `${sql};\n`).join(""));
  } else if (call === "begin") {
    transaction ??= await db.transaction(mode ? "write" : "deferred");
  } else {
    return end(call);
  }
  return {};
}

// On a file, a failed commit() leaves its statement running, so that a later DROP INDEX finds the table locked.
const commitFile = () => transaction?.executeMultiple("COMMIT").finally(() => transaction.close());

// After an error of the cluster the program keeps its transaction, so that it can repeat the commit.
async function end(call) {
  const answer = (await (settings.file && call === "commit" ? commitFile() : transaction?.[call]())?.catch(answerTo)) ?? {};
  if (call === "rollback" || !answer.outcome) transaction = undefined;
  return answer;
}

function answerTo(error) {
  const causes = [error, error.cause, error.cause?.cause];
  const outcome = causes.map((cause) => OUTCOMES[cause?.code]).find(Boolean);
  return { error: error.code ?? error.name, message: error.message, outcome };
}

process.on("SIGINT", () => control.abort(Object.assign(new Error("cancelled"), { code: "CANCELLED" })));
for await (const line of createInterface({ input: process.stdin })) {
  const call = JSON.parse(line);
  [timeout, control] = [call.timeout, new AbortController()];
  const answer = await run(call).catch(answerTo);
  console.log(JSON.stringify({ ...answer, in_transaction: transaction !== undefined }));
}
