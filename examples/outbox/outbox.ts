// The columns of the outbox that this application uses. Drizzle Kit must not read this file.
import { integer, jsonb, pgTable, text, timestamp } from "drizzle-orm/pg-core";
import type { NewNotification } from "tidings-client";

export const outbox = pgTable("tidings_outbox", {
  bookingId: integer("booking_id"),
  request: jsonb().$type<NewNotification>().notNull(),
  sendAt: timestamp("send_at", { withTimezone: true }),
  status: text(),
  reason: text(),
  finishedAt: timestamp("finished_at", { withTimezone: true }),
});
