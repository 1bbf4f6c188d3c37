// The ways in which real tools change a column of two parent tables. Each has:
//   create(url), change(url)   run the tool, and give its exit status and output
//   rows(parent)               the statements that fill that table and its child
//   loses, fails               on an SQLite file, it deletes child rows; or it stops with this error
import { readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { resolve } from "node:path";
import { run, succeed } from "../kit/processes.mjs";

const PROGRAMS = resolve("tools/programs");
const BIN = resolve("../node_modules/.bin");

export const versionOf = (name) => `${name} ${JSON.parse(readFileSync(`../node_modules/${name}/package.json`)).version}`;

const parentRows = (parent) => `INSERT INTO ${parent} (id, name) VALUES (1, 'Ada'), (2, 'Bob')`;
const rows = (parent) => [parentRows(parent), `INSERT INTO ${parent}_notes (id, parent_id) VALUES (1, 1), (2, 2), (3, 2)`];

function program(tool, file, wanted) {
  const step = (name) => (url) => run("node", [`${PROGRAMS}/${file}.mjs`, url, name]);
  return { tool, create: step("create"), change: step(wanted), rows };
}

// Gives the folders with the first migration and with both. A tool generates them once, without a database.
function generated(name, generate) {
  const [first, both] = [resolve(`${name}_first`), resolve(`${name}_both`)];
  let done;
  return async (isChanged) => {
    await (done ??= generate(first, "").then(() => succeed("cp", ["-r", first, both])).then(() => generate(both, "yes")));
    return isChanged ? both : first;
  };
}

export function drizzleKit(words, { url, dialect = "sqlite", out = "unused", changed, env }) {
  const config = { dialect, schema: `${PROGRAMS}/drizzle_schema.mjs`, out: out.replace(`${process.cwd()}/`, ""), dbCredentials: { url } };
  writeFileSync("drizzle.config.json", JSON.stringify(config));
  return run(`${BIN}/drizzle-kit`, [...words, "--config", "drizzle.config.json"], { env: { CHANGED: changed ? "yes" : "", ...env } });
}

const inTwoSteps = (step) => ({ create: (url) => step(url, false), change: (url) => step(url, true) });

export function drizzle(command, dialect = "sqlite") {
  const folder = generated(`drizzle_${dialect}`, (out, changed) => drizzleKit(["generate"], { dialect, out, changed }));
  const step = async (url, changed) => (command === "push"
    ? drizzleKit(["push", "--force"], { url, dialect, changed })
    : drizzleKit(["migrate"], { url, dialect, out: await folder(changed) }));
  return { tool: "drizzle-kit", ...inTwoSteps(step), rows };
}

// With its loader for TypeScript, each start of Payload takes several times as long. So the test removes the types from the generated files.
const payloadCommand = (words, env) => [`${BIN}/payload`, [...words, "--disable-transpile"], { env: { PAYLOAD_CONFIG_PATH: `${PROGRAMS}/payload_config.mjs`, ...env } }];
const payloadFolder = generated("payload", async (MIGRATIONS, CHANGED) => {
  await succeed(...payloadCommand(["migrate:create", CHANGED ? "second" : "first"], { MIGRATIONS, CHANGED, DATABASE_URL: "file:unused.db" }));
  for (const file of readdirSync(MIGRATIONS).filter((name) => name.endsWith(".ts")).map((name) => `${MIGRATIONS}/${name}`)) {
    writeFileSync(file.replace(/ts$/, "js"), readFileSync(file, "utf8").replace(/: Migrate\w+Args|Migrate\w+Args, |: Promise<void>/g, ""));
    rmSync(file);
  }
});

function payload(TRANSACTIONS) {
  const step = async (DATABASE_URL, changed) =>
    run(...payloadCommand(["migrate"], { DATABASE_URL, TRANSACTIONS, MIGRATIONS: await payloadFolder(changed), CHANGED: changed ? "yes" : "" }));
  const notes = (parent) => `INSERT INTO ${parent}_notes (id, _parent_id, _order) VALUES ('a', 1, 1), ('b', 2, 1), ('c', 2, 2)`;
  return { tool: "payload", ...inTwoSteps(step), rows: (parent) => [parentRows(parent), notes(parent)], loses: true };
}

export const MIGRATIONS = {
  knex_alter: program("knex", "knex", "alter"),
  knex_drop_column: program("knex", "knex", "drop"),
  knex_two_migrations: program("knex", "knex", "two"),
  kysely: program("kysely", "kysely", "change"),
  drizzle_kit_migrate: drizzle("migrate"),
  drizzle_kit_push: { ...drizzle("push"), fails: "index authors_name already exists" },
  mikro_orm: program("@mikro-orm/libsql", "mikro_orm", "change"),
  payload: payload(""),
  payload_transaction: payload("yes"),
};
