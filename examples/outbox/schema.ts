// The tables that Drizzle Kit manages. The outbox is not one of them, so do not export it here.
import { integer, pgTable, text, timestamp } from "drizzle-orm/pg-core";

export const bookings = pgTable("bookings", {
  id: integer().primaryKey().generatedAlwaysAsIdentity(),
  customer: text().notNull(),
  startsAt: timestamp("starts_at", { withTimezone: true }).notNull(),
});
