// Uses a running Tidings, which the environment names. tests/journeys/test_typescript.py starts it.
import assert from "node:assert/strict";
import { Tidings } from "tidings-client";

const name = `ts|${crypto.randomUUID()}`;
const email = `${name.slice(3)}@example.com`;
const variables = { name: "Ada", link: "https://simulator.tidings.test/start" };

// The gateway carries out each write, but its first response is lost.
let lose = true;
const tidings = new Tidings({
  async fetch(url, init) {
    const response = await fetch(url, init);
    if (init.method === "GET" || (lose = !lose)) return response;
    await response.arrayBuffer();
    throw new TypeError("fetch failed");
  },
});

const user = await tidings.putUser(name, { name: "Ada", email, confirmed: true });
assert.equal((await tidings.findUser(name))?.id, user.id);
const twin = await tidings.identify(`${name}|twin`, { time_zone: "Asia/Tokyo" });
assert.equal((await tidings.merge(name, { from: twin.id, dry_run: true })).merged_id, twin.id);
assert.equal((await tidings.merge(name, { from: twin.id })).user.time_zone, "Asia/Tokyo");
const leaver = await tidings.identify(`${name}|leaver`);
assert.deepEqual(await tidings.erase({ external_id: `${name}|leaver` }), { erased: [leaver.id] });

const attachments = [{ filename: "a.bin", content: new Uint8Array([0, 255]) }];
const sent = await tidings.send(user.id, { subject: "Hello", text: "Hello", email: { attachments } }, {
  category: "general",
});
assert.match((await tidings.wait(sent.id)).status, /^(sent|delivered)$/);

const send_at = new Date(Date.now() + 86_400_000);
const batch = await tidings.sendMany([{ to: email }, { to: "no address" }, { to: email, variables: { a: NaN } }], {
  template_id: "welcome",
  variables,
  send_at,
});
assert.deepEqual([batch.accepted, batch.refused], [1, 2]);
assert.equal((await tidings.cancel(batch.items[0]!.id!)).status, "cancelled");

const topic = `issue:${user.id}`;
await tidings.changeFollowers(topic, { add: [name] });
assert.equal((await tidings.sendToFollowers(topic, "welcome", variables, { send_at, channel: "email" })).recipients, 1);
await tidings.cancelMany({ filter: { topic } });
assert.equal((await tidings.find({ user_id: user.id })).notifications.length, 3);

await tidings.setPreferences(name, { push: false });
assert.equal((await tidings.preferences(name)).push, false);
const { access_token } = await tidings.inboxToken(name);
assert.deepEqual((await new Tidings({ apiKey: access_token }).call("GET /v1/inbox")).items, []);

const events = await tidings.call("GET /v1/notifications/{notification_id}/events", {
  path: { notification_id: sent.id },
});
assert.match(await events.text(), /"sent"/);
const file = new Blob([`email\nother-${email}\n`], { type: "text/csv" });
assert.match(await (await tidings.call("POST /v1/users/import/dry-run", { body: file })).text(), /"created":1/);

assert.equal((await tidings.updateUser(user.id, { locale: "de" })).email, email);
await tidings.removeDevice(name, (await tidings.addDevice(name, { provider: "fcm", token: name })).id);
assert.ok(
  (await tidings.addDestination(name, { provider: "webhook", address: `https://example.com/${user.id}` })).secret,
);
await tidings.mute(name, topic);
assert.equal((await tidings.mutes(name)).mutes[0]?.topic, topic);
assert.equal((await tidings.choose(name, { email: false }, { topic: "acme/" })).email, false);
assert.equal((await tidings.choices(name, { topic: "acme/" })).preferences.email, false);
await tidings.unmute(name, topic);

await tidings.call("PUT /v1/audiences/{audience_id}", { path: { audience_id: user.id }, body: { name } });
const news = { subject: "News", text: "{{ unsubscribe_url }}", category: "marketing", request_id: name, send_at };
const broadcast = await tidings.sendBroadcast(user.id, news);
assert.equal((await tidings.sendBroadcast(user.id, news)).id, broadcast.id);
assert.equal((await tidings.stopBroadcast(broadcast.id)).status, "stopped");

await tidings.eraseUser({ external_id: name });
assert.equal(await tidings.findUser(name), undefined);
