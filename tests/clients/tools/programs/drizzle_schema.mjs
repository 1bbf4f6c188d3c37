// A schema for drizzle-kit. With the variable CHANGED, a column of each parent has a default.
import { index, integer, sqliteTable, text, uniqueIndex } from "drizzle-orm/sqlite-core";

function tables(name) {
  const columns = { id: integer().primaryKey(), name: process.env.CHANGED ? text().default("nobody") : text(), old: text() };
  const parent = sqliteTable(name, columns, (table) => [uniqueIndex(`${name}_name`).on(table.name)]);
  const childColumns = { id: integer().primaryKey(), parent_id: integer().references(() => parent.id, { onDelete: "cascade" }) };
  return [parent, sqliteTable(`${name}_notes`, childColumns, (table) => [index(`${name}_notes_parent`).on(table.parent_id)])];
}

export const [authors, authorsNotes] = tables("authors");
export const [teams, teamsNotes] = tables("teams");
