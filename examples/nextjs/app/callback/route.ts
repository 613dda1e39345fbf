import { Refused, tidings, verifyCallback } from "tidings-client";
import { customers } from "../session";

/** Receives callbacks from Tidings. If the email with the link bounces, the customer reads that at the bell. */
export async function POST(request: Request) {
  let event;
  try {
    event = await verifyCallback(request); // uses TIDINGS_CALLBACK_SECRET
  } catch (error) {
    if (error instanceof Refused && error.code === "invalid_signature") return new Response(null, { status: 401 });
    throw error;
  }
  if (event.type === "notification.bounced") {
    const customer = customers.get(event.data.metadata.customer ?? "");
    if (customer) {
      const address = event.data.recipient?.address ?? "you";
      await tidings.send({ external_id: customer.id }, {
        // A callback can arrive twice. With the same request id, the message is only sent once.
        request_id: event.id,
        channel: "inbox",
        category: "transactional",
        content: { inbox: { title: "Please check your email address", body: `Our email to ${address} was returned.` } },
      });
    }
  }
  return new Response(null, { status: 204 });
}
