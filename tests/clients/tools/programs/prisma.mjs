// prisma.mjs TOKEN URL...: prints what Prisma reports for violated constraints, with the adapter of the manual.
import { importExample } from "../examples.mjs";
import generated from "../../generated/index.js";

const [token, ...urls] = process.argv.slice(2);
const { adapter } = await importExample("Prisma", urls, token);
const prisma = new generated.PrismaClient({ adapter, transactionOptions: { maxWait: 60_000, timeout: 60_000 } });
await prisma.owner.create({ data: { id: 1, name: "Ada" } });

const violations = [
  (db) => db.owner.create({ data: { id: 2, name: "Ada" } }),
  (db) => db.pet.create({ data: { id: 1, ownerId: 7 } }),
  (db) => db.owner.create({ data: { id: 2, name: null } }),
];
for (const violate of violations) {
  for (const attempt of [() => violate(prisma), () => prisma.$transaction(violate)]) {
    await attempt().catch((error) => console.log(error.code, error.meta.driverAdapterError.cause.constraint?.fields?.join() ?? "-"));
  }
}
await prisma.$disconnect();
