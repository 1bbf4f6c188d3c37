// What a migration must keep when it changes the column `name`, or drops the column `old`, of the parent tables `authors` and `teams`.
// `sql` runs statements as one transaction, and returns the rows of the last.
import assert from "node:assert/strict";

export const PARENTS = ["authors", "teams"];
const TABLES = "SELECT name FROM sqlite_schema WHERE type = 'table' AND name NOT GLOB 'sqlite_*' AND name NOT GLOB '_quorate*'";

export async function dropTables(sql) {
  const tables = await sql(TABLES);
  if (tables.length > 0) await sql(...tables.map(([name]) => `DROP TABLE "${name}"`));
}

// Returns the statements that make the present tables, rows and indexes again.
export async function dump(sql) {
  const statements = (await sql("SELECT sql FROM sqlite_schema WHERE sql NOT NULL AND name NOT GLOB 'sqlite_*' AND name NOT GLOB '_quorate*'")).flat();
  for (const [table] of await sql(TABLES)) {
    const values = (await sql(`SELECT name FROM pragma_table_info('${table}')`)).map(([name]) => `quote("${name}")`).join(" || ', ' || ");
    const rows = await sql(`SELECT '(' || ${values} || ')' FROM "${table}"`);
    if (rows.length > 0) statements.push(`INSERT INTO "${table}" VALUES ${rows.join(", ")}`);
  }
  return statements;
}

// Returns the rows of the parents and of their children, the keys between them, and the indexes of both.
export async function readKept(sql) {
  const keys = await sql(`SELECT t.name, k."from", k."table", k.on_delete FROM (${TABLES}) t, pragma_foreign_key_list(t.name) k
    WHERE k."table" IN ('${PARENTS.join("', '")}') ORDER BY 1, 2`);
  const kept = { keys, rows: {}, indexes: {} };
  for (const table of [...PARENTS, ...keys.map(([child]) => child)]) {
    kept.rows[table] = await sql(`SELECT ${PARENTS.includes(table) ? "id, name" : "*"} FROM "${table}" ORDER BY 1`);
    kept.indexes[table] = await sql(`SELECT i.name, i."unique", c.name FROM pragma_index_list('${table}') i, pragma_index_info(i.name) c WHERE i.origin = 'c' ORDER BY 1, c.seqno`);
  }
  return kept;
}

// Like readKept(), but fails if a migration would have nothing to lose.
export async function readStart(sql) {
  const kept = await readKept(sql);
  for (const table of PARENTS) {
    const hasChildren = kept.keys.some(([child, , parent, action]) => parent === table && action === "CASCADE" && kept.rows[child].length > 0);
    assert.ok(hasChildren && kept.indexes[table].length > 0, `${table} lacks child rows or an index`);
  }
  assert.deepEqual(await changedParents(sql), []);
  return kept;
}

export async function changedParents(sql) {
  const changed = [];
  for (const table of PARENTS) {
    const columns = new Map(await sql(`SELECT name, dflt_value FROM pragma_table_info('${table}')`));
    if (!columns.has("old") || /nobody/.test(columns.get("name"))) changed.push(table);
  }
  return changed;
}

// Returns what has happened. `error` is the text of the migration's failure, or undefined.
// `fails` is a part of the error with which the tool stops on an SQLite file, after it has changed the first table.
export async function checkMigration(sql, start, { error, fails }) {
  assert.deepEqual(await readKept(sql), start, `rows or indexes were lost${error ? `, after: ${error}` : ""}`);
  if (fails) assert.ok(error?.includes(fails), `the error is not that of a file: ${error}`);
  else assert.ok(error === undefined, `the migration has failed: ${error}`);
  assert.deepEqual(await changedParents(sql), fails ? PARENTS.slice(0, 1) : PARENTS);
  return fails ? "kept, and stopped by the tool's own error" : "kept";
}
