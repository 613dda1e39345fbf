// The calls to Tidings in a customer's life. Each function is safe to call again after an outage.
import { randomUUID } from "node:crypto";
import { render } from "react-email";
import { Refused, tidings } from "tidings-client";
import Welcome from "../emails/welcome";
import type { Customer } from "./session";

export const SHOP_URL = process.env.SHOP_URL ?? "http://localhost:3000";
const LINK_HOURS = 24;
const NEWSLETTER = "newsletter";

/** Stores the customer in Tidings, and sends a new link to confirm the address. */
export async function askToConfirm(customer: Customer) {
  const { id, name, email } = customer;
  await tidings.identify(id, { name, email });
  customer.link = { token: randomUUID(), expires: Date.now() + LINK_HOURS * 3_600_000 };
  const variables = { name, link: `${SHOP_URL}/confirm?token=${customer.link.token}`, valid_hours: LINK_HOURS };
  // Each call is meant to send a new link, so it has no `request_id`.
  await tidings.send({ external_id: id }, "email-verification", variables, {
    priority: "critical",
    metadata: { customer: id },
  });
}

/** Confirms the address, and welcomes the customer by email and at the bell. */
export async function confirm({ id, name, email }: Customer) {
  await tidings.identify(id, { email, confirmed: true });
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

/** Subscribes to the newsletter. Returns whether it can reach the customer. */
export async function subscribe({ id }: Customer): Promise<boolean> {
  const { obstacle } = await tidings.subscribe(NEWSLETTER, { external_id: id });
  return !obstacle;
}

/** Leaves the newsletter, as the link in each of its emails does. */
export async function unsubscribe({ id }: Customer) {
  await tidings.unsubscribe(NEWSLETTER, { external_id: id });
}

/** Says goodbye, and erases the customer once that email is sent. */
export async function erase({ id, email, confirmed }: Customer) {
  // `erase` does not remove a subscriber at an unconfirmed address.
  await tidings.unsubscribe(NEWSLETTER, { external_id: id }).catch((error) => {
    // After an outage, Tidings may not have the account.
    if (!(error instanceof Refused && error.code === "unknown_user")) throw error;
  });
  if (!confirmed) {
    // The address may be a stranger's, so its own history stays.
    await tidings.erase({ external_id: id });
    return;
  }
  const goodbye = await tidings.send({ external_id: id }, {
    request_id: `goodbye-${id}`,
    category: "transactional",
    subject: "Goodbye",
    text: "We have deleted your account.",
  });
  await tidings.erase({ external_id: id, addresses: [email], after: goodbye });
}
