// node sign_up.mjs NAME: with better-auth, a user signs up, signs in and has a session.
import assert from "node:assert/strict";
import { createClient } from "@libsql/client";
import { betterAuth } from "better-auth";
import { drizzleAdapter } from "better-auth/adapters/drizzle";
import { drizzle } from "drizzle-orm/libsql";
import { clusterFetch } from "quorate-fetch";
import * as schema from "./schema.mjs";

const nodes = process.env.NODES.split(",");
const db = drizzle(createClient({ url: nodes[0], fetch: clusterFetch(nodes) }), { schema });
const { api } = betterAuth({
  database: drizzleAdapter(db, { provider: "sqlite", schema, transaction: true }),
  emailAndPassword: { enabled: true }, secret: "a secret of thirty-two or more characters 0123456789", baseURL: "http://127.0.0.1",
});

const name = process.argv[2];
const body = { name, email: `${name}@example.org`, password: "a long password", image: "none" };
await api.signUpEmail({ body });
await assert.rejects(api.signInEmail({ body: { ...body, password: "another password" } }));
const { headers } = await api.signInEmail({ body, returnHeaders: true });
const { user } = await api.getSession({ headers: new Headers({ cookie: headers.get("set-cookie") }) });
assert.equal(user.name, name);
