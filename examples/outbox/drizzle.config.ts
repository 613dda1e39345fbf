// Without the filter, `drizzle-kit push` would drop the outbox, because it is not in the schema.
export default {
  dialect: "postgresql",
  schema: "./schema.ts",
  tablesFilter: ["!tidings_outbox"],
  dbCredentials: { url: process.env.DATABASE_URL },
};
