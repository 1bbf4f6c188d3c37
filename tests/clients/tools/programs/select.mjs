// select.mjs URL: prints the result of a query through @libsql/client, Kysely and Knex.
import { createClient } from "@libsql/client";
import LibsqlClient from "@libsql/knex-libsql";
import { LibsqlDialect } from "@libsql/kysely-libsql";
import knex from "knex";
import { Kysely, sql } from "kysely";

const url = process.argv[2];
const db = knex({ client: LibsqlClient, connection: { filename: url }, useNullAsDefault: true });
console.log([
  (await createClient({ url }).execute("SELECT 'client' AS x")).rows[0].x,
  (await sql`SELECT 'Kysely' AS x`.execute(new Kysely({ dialect: new LibsqlDialect({ url }) }))).rows[0].x,
  (await db.raw("SELECT 'Knex' AS x").finally(() => db.destroy()))[0].x,
].join());
