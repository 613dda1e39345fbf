import { Unavailable } from "tidings-client";
import { confirm, SHOP_URL } from "../notifications";
import { currentCustomer } from "../session";

/** Confirms the address. The link needs the customer's session, because mail scanners also open links. */
export async function GET(request: Request) {
  const customer = await currentCustomer();
  const token = new URL(request.url).searchParams.get("token");
  if (!customer?.link || customer.link.token !== token || customer.link.expires < Date.now()) {
    return new Response("Open your latest link, in the browser in which you signed up.", { status: 403 });
  }
  const { email } = customer.link;
  try {
    await confirm(customer, email);
  } catch (error) {
    if (error instanceof Unavailable) return new Response("Please try again in a minute.", { status: 503 });
    throw error;
  }
  customer.email = email;
  customer.confirmed = true;
  return Response.redirect(SHOP_URL, 303);
}
