import { tidings } from "tidings-client";
import { currentCustomer } from "../session";

/** Returns a token that opens the inbox of the customer who is signed in. */
export async function GET() {
  const customer = await currentCustomer();
  if (!customer) return new Response(null, { status: 401 });
  return Response.json(await tidings.inboxToken(customer.id));
}
