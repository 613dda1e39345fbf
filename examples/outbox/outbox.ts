// The columns of the outbox that this application uses. Drizzle Kit must not read this file.
import { customType, integer, pgTable, text, timestamp } from "drizzle-orm/pg-core";

/** PostgreSQL rejects half an emoji and U+0000 in `jsonb`, which would fail the whole transaction. */
const storable = (_name: string, value: unknown) =>
  typeof value === "string" ? value.toWellFormed().replaceAll("\0", "") : value;

/** JSON would leave out an undefined recipient, and a request with a topic would then reach all followers. */
const addressed = (request: object) => ({
  ...request,
  ...("to" in request && { to: request.to ?? null }),
  ...("user_id" in request && { user_id: request.user_id ?? null }),
});

const request = customType<{ data: object }>({
  dataType: () => "jsonb",
  toDriver: (value) => JSON.stringify(addressed(value), storable),
});

export const outbox = pgTable("tidings_outbox", {
  bookingId: integer("booking_id"),
  request: request().notNull(),
  sendAt: timestamp("send_at", { withTimezone: true }),
  status: text(),
  reason: text(),
  finishedAt: timestamp("finished_at", { withTimezone: true }),
});
