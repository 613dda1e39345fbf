// A shop that plays a customer's whole life. tests/journeys/test_whole_life.py starts it, and checks the emails.
import assert from "node:assert/strict";
import process from "node:process";
import { setTimeout as sleep } from "node:timers/promises";
import { type Recipients, tidings } from "tidings-client";

const [simulator, audience = ""] = process.argv.slice(2);
const first = `ada@${audience}.example.com`;
const second = `lovelace@${audience}.example.com`;
const stranger = `adam@${audience}.example.com`;
const customer = crypto.randomUUID();
/** The time limit of the tests, which only ends a hang. */
const seconds = Number(process.env.TIDINGS_PATIENCE);

function sendEmail(to: Recipients, subject: string) {
  return tidings.send(to, { subject, text: `For ${JSON.stringify(to)}`, category: "transactional" });
}

async function deliverEmail(to: Recipients, subject: string) {
  return await tidings.wait((await sendEmail(to, subject)).id, { seconds });
}

async function sendNewsletter(subject: string): Promise<void> {
  const options = { request_id: crypto.randomUUID(), skip_one_off: true };
  const { id } = await tidings.sendBroadcast(audience, { subject, text: "News" }, options);
  const signal = AbortSignal.timeout(seconds * 1000);
  while ((await tidings.readBroadcast(id)).status !== "finished") await sleep(50, undefined, { signal });
}

const receipt = await deliverEmail(first, "Receipt");
await tidings.subscribe(audience, first);
await sendNewsletter("News for a guest");

await tidings.identify(customer, { name: "Ada", email: stranger, phone: "" });
await deliverEmail(stranger, "Confirm your address");
const mistyped = await tidings.exportUser(customer);
assert.deepEqual([mistyped.user.email, mistyped.audiences, mistyped.notifications], [stranger, [], []]);

await tidings.identify(customer, { email: first });
await deliverEmail({ external_id: customer }, "Confirm your address");
await tidings.identify(customer, { email: first, confirmed: true });
await sendNewsletter("News for an account");

await deliverEmail({ external_id: customer, email: second, confirmed: false }, "Confirm your address");
await tidings.identify(customer, { email: second, confirmed: true });
await deliverEmail(first, "Your address has changed");
await sendNewsletter("News at the new address");

await tidings.unsubscribe(audience, customer);
await sendNewsletter("News after the opt-out");
assert.equal((await tidings.subscribe(audience, second)).obstacle, null);
await sendNewsletter("News after the opt-in");

const { user, audiences, notifications = [] } = await tidings.exportUser(customer);
assert.deepEqual([user.name, user.email, audiences, notifications.length], ["Ada", second, [audience], 8]);
assert.ok(notifications.some((one) => one.id === receipt.id));

const delay = JSON.stringify({ provider: "smtp", smtp_code: 451, times: 1, match: second });
const headers = { "content-type": "application/json" };
assert.ok((await fetch(`${simulator}/api/faults/goodbye`, { method: "PUT", headers, body: delay })).ok);
const goodbye = await sendEmail({ external_id: customer }, "Goodbye");
const { erased } = await tidings.erase({ external_id: customer, addresses: second, unsubscribe: true, after: goodbye });
assert.ok(erased.includes(user.id));
