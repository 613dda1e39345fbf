// The calls to Tidings in a customer's life. Each function is safe to call again after an outage.
import { createHash, randomUUID } from "node:crypto";
import { render } from "react-email";
import { tidings } from "tidings-client";
import Welcome from "../emails/welcome";
import type { Customer } from "./session";

export const SHOP_URL = process.env.SHOP_URL ?? "http://localhost:3000";
const LINK_HOURS = 24;
/** The names of the lists, by their ids. */
export const NEWSLETTERS: Record<string, string> = { weekly: "Weekly news", offers: "Offers" };

/** Stores the customer, and sends a link to confirm `email`. A confirmed address stays until the link is opened. */
export async function askToConfirm(customer: Customer, email: string) {
  const { id, name } = customer;
  customer.link = { email, token: randomUUID(), expires: Date.now() + LINK_HOURS * 3_600_000 };
  const variables = { name, link: `${SHOP_URL}/confirm?token=${customer.link.token}`, valid_hours: LINK_HOURS };
  // Each call is meant to send a new link, so it has no `request_id`.
  await tidings.send({ external_id: id, name, email, confirmed: false }, "email-verification", variables, {
    priority: "critical",
    metadata: { customer: id },
  });
}

/** Confirms an address, and welcomes a new customer by email and at the bell. */
export async function confirm({ id, name, confirmed }: Customer, email: string) {
  await tidings.identify(id, { email, confirmed: true });
  if (confirmed) return;
  const subject = `Welcome, ${name}`;
  await tidings.send({ external_id: id }, {
    request_id: `welcome-${id}`,
    category: "transactional",
    subject,
    html: await render(<Welcome name={name} />),
    also: ["inbox"],
    content: { inbox: { title: subject } },
  });
}

/** Subscribes to a newsletter. Returns whether it can reach the customer. */
export async function subscribe({ id }: Customer, newsletter: string): Promise<boolean> {
  const { obstacle } = await tidings.subscribe(newsletter, { external_id: id });
  return !obstacle;
}

/** Leaves a newsletter, as the link in each of its emails does. */
export async function unsubscribe({ id }: Customer, newsletter: string) {
  await tidings.unsubscribe(newsletter, { external_id: id });
}

/** Says goodbye, and erases the customer once that email is sent. */
export async function erase({ id, email, confirmed }: Customer) {
  const to = { external_id: id, email, confirmed };
  const goodbye = await tidings.send(to, {
    request_id: `goodbye-${createHash("sha256").update(JSON.stringify(to)).digest("hex")}`,
    category: "transactional",
    subject: "Goodbye",
    text: "We have deleted your account.",
  });
  await tidings.erase({ external_id: id, addresses: confirmed ? [email] : [], unsubscribe: true, after: goodbye });
}
