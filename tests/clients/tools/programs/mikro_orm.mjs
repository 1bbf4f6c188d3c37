// mikro_orm.mjs URL create|change: lets MikroORM update the schema to that version of its entities.
import { EntitySchema, MikroORM } from "@mikro-orm/libsql";

const [url, wanted] = process.argv.slice(2);
const id = { type: "integer", primary: true };

const entities = ["authors", "teams"].flatMap((parent) => [
  new EntitySchema({
    name: parent,
    properties: { id, name: { type: "text", unique: true, ...(wanted === "change" && { default: "nobody" }) }, old: { type: "text", nullable: true } },
  }),
  new EntitySchema({ name: `${parent}_notes`, properties: { id, parent: { kind: "m:1", entity: parent, deleteRule: "cascade" } } }),
]);

const orm = await MikroORM.init({ dbName: url.replace("file:", ""), password: process.env.TOKEN, entities });
await orm.schema.updateSchema().finally(() => orm.close());
