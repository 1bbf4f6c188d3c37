// mikro_orm.mjs URL create|change: lets MikroORM update the schema to that version of its entities.
import { EntitySchema, MikroORM } from "@mikro-orm/libsql";

const [url, wanted] = process.argv.slice(2);
const id = { type: "integer", primary: true };

const entities = ["authors", "teams"].flatMap((name) => {
  const parent = new EntitySchema({
    name,
    properties: { id, name: { type: "text", unique: true, ...(wanted === "change" && { default: "nobody" }) }, old: { type: "text", nullable: true } },
  });
  return [parent, new EntitySchema({ name: `${name}_notes`, properties: { id, parent: { kind: "m:1", entity: () => parent, deleteRule: "cascade" } } })];
});

const orm = await MikroORM.init({ dbName: url.replace("file:", ""), password: process.env.TOKEN, entities });
await orm.schema.update().finally(() => orm.close());
