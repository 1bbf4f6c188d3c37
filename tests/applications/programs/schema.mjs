// The tables that better-auth needs, for Drizzle. With $STRICT, the column image becomes NOT NULL.
import { sql } from "drizzle-orm";
import { integer, sqliteTable, text } from "drizzle-orm/sqlite-core";

const time = () => integer({ mode: "timestamp_ms" });
const now = () => time().default(sql`(cast(unixepoch('subsecond') * 1000 as integer))`).notNull();
const row = () => ({ id: text().primaryKey(), createdAt: now(), updatedAt: now() });
const owner = () => text().notNull().references(() => user.id, { onDelete: "cascade" });

export const user = sqliteTable("user", {
  ...row(), name: text().notNull(), email: text().notNull().unique(), emailVerified: integer({ mode: "boolean" }).notNull(),
  image: process.env.STRICT ? text().notNull().default("none") : text(),
});
export const session = sqliteTable("session", {
  ...row(), userId: owner(), token: text().notNull().unique(), expiresAt: time().notNull(), ipAddress: text(), userAgent: text(),
});
export const account = sqliteTable("account", {
  ...row(), userId: owner(), accountId: text().notNull(), providerId: text().notNull(), password: text(), scope: text(),
  accessToken: text(), refreshToken: text(), idToken: text(), accessTokenExpiresAt: time(), refreshTokenExpiresAt: time(),
});
export const verification = sqliteTable("verification", { ...row(), identifier: text().notNull(), value: text().notNull(), expiresAt: time().notNull() });
