// The columns of the outbox that this application uses. Drizzle Kit must not read this file.
import { customType, integer, pgTable, text, timestamp } from "drizzle-orm/pg-core";

function storable(name: string, value: unknown) {
  // JSON would leave out a missing recipient, and a request with a topic would then reach all followers.
  if (value === undefined && (name === "to" || name === "user_id")) return null;
  // PostgreSQL rejects half an emoji and U+0000 in `jsonb`, which would fail the whole transaction.
  return typeof value === "string" ? value.toWellFormed().replaceAll("\0", "") : value;
}

const request = customType<{ data: object }>({
  dataType: () => "jsonb",
  toDriver: (value) => JSON.stringify(value, storable),
});

export const outbox = pgTable("tidings_outbox", {
  bookingId: integer("booking_id"),
  request: request().notNull(),
  sendAt: timestamp("send_at", { withTimezone: true }),
  status: text(),
  reason: text(),
  finishedAt: timestamp("finished_at", { withTimezone: true }),
});
