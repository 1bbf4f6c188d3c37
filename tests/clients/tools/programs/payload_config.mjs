// A configuration for Payload. The field `notes` is a child table. With the variable CHANGED, a field of each collection has a default.
import { sqliteAdapter } from "@payloadcms/db-sqlite";
import { buildConfig } from "payload";

const { CHANGED, DATABASE_URL, MIGRATIONS, TRANSACTIONS } = process.env;

const collections = ["authors", "teams"].map((slug) => ({
  slug,
  fields: [
    { name: "name", type: "text", unique: true, ...(CHANGED && { defaultValue: "nobody" }) },
    { name: "old", type: "text" },
    { name: "notes", type: "array", fields: [{ name: "text", type: "text" }] },
  ],
}));

export default buildConfig({
  collections,
  db: sqliteAdapter({ client: { url: DATABASE_URL }, migrationDir: MIGRATIONS, push: false, ...(TRANSACTIONS && { transactionOptions: {} }) }),
  secret: "only for this test",
  telemetry: false,
  typescript: { autoGenerate: false },
});
