// Bookings with a reminder, in Drizzle. README.md shows how to run it.
import { and, eq, isNotNull, notInArray } from "drizzle-orm";
import { drizzle } from "drizzle-orm/node-postgres";
import { outboxRequest } from "tidings-client";
import { outbox } from "./outbox.ts";
import { bookings } from "./schema.ts";

const DAY = 24 * 60 * 60 * 1000;
const db = drizzle(process.env.DATABASE_URL!);

/** Adds a booking, and a reminder for the day before. Returns the booking's id. */
function book(customer: string, time: string) {
  const startsAt = new Date(time);
  const request = outboxRequest({ external_id: customer }, {
    category: "transactional",
    subject: "Your booking",
    text: `We expect you at ${time}.`,
    expires_at: startsAt,
  });
  // One transaction commits the booking and its reminder, or neither.
  return db.transaction(async (tx) => {
    const [booking] = await tx.insert(bookings).values({ customer, startsAt }).returning();
    const sendAt = new Date(startsAt.getTime() - DAY);
    await tx.insert(outbox).values({ bookingId: booking.id, sendAt, request });
    return String(booking.id);
  });
}

/** Deletes a booking. The foreign key deletes its reminder. */
async function cancel(bookingId: string) {
  await db.delete(bookings).where(eq(bookings.id, Number(bookingId)));
  return "cancelled";
}

/** Lists the bookings whose reminder did not arrive. */
async function missed() {
  const rows = await db
    .select({ id: bookings.id, customer: bookings.customer, status: outbox.status, reason: outbox.reason })
    .from(bookings)
    .innerJoin(outbox, eq(outbox.bookingId, bookings.id))
    .where(and(isNotNull(outbox.finishedAt), notInArray(outbox.status, ["sent", "delivered"])))
    .orderBy(bookings.id);
  return rows.map((row) => Object.values(row).join(" ")).join("\n");
}

const commands: Record<string, (...words: string[]) => Promise<string>> = { book, cancel, missed };
console.log(await commands[process.argv[2]](...process.argv.slice(3)));
await db.$client.end();
