// knex.mjs URL create|alter|drop|two: runs the migrations of Knex up to that one.
import LibsqlClient from "@libsql/knex-libsql";
import knex from "knex";
import FileClient from "knex/lib/dialects/better-sqlite3/index.js";
import Database from "libsql";

const [url, wanted] = process.argv.slice(2);
const PARENTS = ["authors", "teams"];

// Knex's usual driver for files, sqlite3, must be compiled. This one takes its place, with foreign keys off as there.
class File extends FileClient {
  _driver() {
    return Database;
  }

  async acquireRawConnection() {
    const connection = new Database(url.replace("file:", ""));
    connection.exec("PRAGMA foreign_keys = OFF");
    return connection;
  }
}

async function create(db) {
  for (const parent of PARENTS) {
    await db.schema.createTable(parent, (table) => {
      table.increments();
      table.text("name").unique();
      table.text("old");
    });
    await db.schema.createTable(`${parent}_notes`, (table) => {
      table.increments();
      table.integer("parent_id").references(`${parent}.id`).onDelete("CASCADE").index();
    });
  }
}

const alter = (table) => table.text("name").defaultTo("nobody").alter();
const drop = (table) => table.dropColumn("old");
const change = (tables, how) => async (db) => {
  for (const table of tables) await db.schema.alterTable(table, how);
};

const migrations = [{ up: create }, ...{
  create: [],
  alter: [{ up: change(PARENTS, alter) }],
  drop: [{ up: change(PARENTS, drop) }],
  two: [{ up: change(["authors"], alter), config: { transaction: false } }, { up: change(["teams"], drop) }],
}[wanted]];
const migrationSource = {
  getMigrations: async () => [...migrations.keys()],
  getMigrationName: (number) => `migration ${number + 1}`,
  getMigration: async (number) => ({ down() {}, ...migrations[number] }),
};

const db = knex({ client: url.startsWith("file:") ? File : LibsqlClient, connection: { filename: url }, useNullAsDefault: true });
await db.migrate.latest({ migrationSource }).finally(() => db.destroy());
