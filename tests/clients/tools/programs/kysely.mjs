// kysely.mjs URL create|change: runs the migrations of Kysely up to that one. The second is a rebuild as SQLite's manual describes it.
import { LibsqlDialect } from "@libsql/kysely-libsql";
import { Kysely, sql } from "kysely";
import { Migrator } from "kysely/migration";

const [url, wanted] = process.argv.slice(2);
const PARENTS = ["authors", "teams"];

const withId = (db, table) => db.schema.createTable(table).addColumn("id", "integer", (column) => column.primaryKey());
const indexName = (db, parent) => db.schema.createIndex(`${parent}_name`).unique().on(parent).column("name").execute();

async function create(db) {
  for (const parent of PARENTS) {
    await withId(db, parent).addColumn("name", "text").addColumn("old", "text").execute();
    await indexName(db, parent);
    await withId(db, `${parent}_notes`).addColumn("parent_id", "integer", (column) => column.references(`${parent}.id`).onDelete("cascade")).execute();
    await db.schema.createIndex(`${parent}_notes_parent`).on(`${parent}_notes`).column("parent_id").execute();
  }
}

async function change(db) {
  await sql`PRAGMA foreign_keys = OFF`.execute(db);
  for (const parent of PARENTS) {
    await withId(db, `new_${parent}`).addColumn("name", "text", (column) => column.defaultTo("nobody")).addColumn("old", "text").execute();
    await db.insertInto(`new_${parent}`).expression(db.selectFrom(parent).selectAll()).execute();
    await db.schema.dropTable(parent).execute();
    await db.schema.alterTable(`new_${parent}`).renameTo(parent).execute();
    await indexName(db, parent);
  }
  await sql`PRAGMA foreign_keys = ON`.execute(db);
}

const db = new Kysely({ dialect: new LibsqlDialect({ url }) });
const migrations = { 1: { up: create }, ...(wanted === "change" && { 2: { up: change } }) };
const { error } = await new Migrator({ db, provider: { getMigrations: async () => migrations } }).migrateToLatest();
await db.destroy();
if (error) throw error;
