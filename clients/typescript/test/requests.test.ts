import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { test } from "node:test";
import { outboxRequest } from "tidings-client";
import { ID, KEY, remote } from "./remote.ts";

const ADA = "ada@example.com";
const INVALID = { name: "Refused", code: "invalid_request" };

test("A call becomes one request with the field names of the API", async () => {
  const { client, asked } = remote();
  const { id } = await client.send(ADA, "welcome", { order: 17n }, { send_at: new Date(0), sender: "shop" });
  assert.equal(id, ID);
  assert.deepEqual(asked.map((one) => [one.line, one.headers.get("authorization"), one.body]), [[
    "POST /v1/notifications",
    `Bearer ${KEY}`,
    {
      to: ADA,
      template_id: "welcome",
      variables: { order: 17 },
      send_at: "1970-01-01T00:00:00.000Z",
      email: { sender: "shop" },
    },
  ]]);
});

test("Options among the variables are refused, unless the call has options too", async () => {
  const { client, asked } = remote();
  for (const name of ["request_id", "send_at", "send_at_local", "expires_at", "replace_key", "dedupe_key"]) {
    const variables = { [name]: "value" };
    const error = { ...INVALID, message: new RegExp(`${name}.*fourth argument`) };
    await assert.rejects(client.send(ADA, "t", variables), error);
    await assert.rejects(client.sendToFollowers("issue:1", "t", variables, undefined), error);
    assert.throws(() => outboxRequest(ADA, "t", variables), error);
    assert.equal(asked.length, 0);
  }
  await client.send(ADA, "t", { expires_at: "Friday" }, {});
  await client.send(ADA, "t", { expires_at: null });
  assert.deepEqual(asked.map((one) => one.body), [
    { to: ADA, template_id: "t", variables: { expires_at: "Friday" } },
    { to: ADA, template_id: "t", variables: { expires_at: null } },
  ]);
});

test("Times of Temporal are sent with their offset, and without the name of their zone", async () => {
  const { client, asked } = remote();
  const { ZonedDateTime } = Reflect.get(globalThis, "Temporal");
  const local = "2027-01-31T09:00:00+01:00";
  const zoned = ZonedDateTime.from(`${local}[Europe/Berlin][u-ca=hebrew]`);
  await client.send(ADA, "t", { dates: [zoned] }, { send_at: zoned, expires_at: zoned.toInstant() });
  const times = { send_at: local, expires_at: "2027-01-31T08:00:00Z" };
  assert.deepEqual(asked[0]?.body, { to: ADA, template_id: "t", variables: { dates: [local] }, ...times });
  await client.find({ since: zoned });
  assert.equal(asked[1]?.line, `GET /v1/notifications?since=${encodeURIComponent(local)}`);
});

test("Recipients are addresses, ids, people, lists or followers", async () => {
  const { client, asked } = remote();
  await client.send(ID, "t");
  await client.send({ external_id: "7" }, "t");
  await client.send([7, 8n, "member-9", ADA], "t", {}, { actor: 7 });
  await client.sendToFollowers("issue:17", "t");
  assert.deepEqual(asked.map((one) => one.body), [
    { template_id: "t", user_id: ID },
    { template_id: "t", to: { external_id: "7" } },
    { template_id: "t", to: ["7", "8", "member-9", ADA], variables: {}, actor: "7" },
    { template_id: "t", topic: "issue:17", to: { followers: true } },
  ]);
});

test("Own content is an email, unless it names another channel", async () => {
  const { client, asked } = remote();
  const attachments = [{ filename: "a.txt", content: Buffer.from("Hello") }];
  await client.send(ADA, { category: "general", subject: "Hi", html: "<p>Hi", email: { attachments } });
  await client.send("+447900900123", { channel: "sms", text: "Hi" }, { category: "security" });
  assert.deepEqual(asked.map((one) => one.body), [
    {
      to: ADA,
      channel: "email",
      category: "general",
      content: { email: { subject: "Hi", html: "<p>Hi" } },
      email: { attachments: [{ filename: "a.txt", content: "SGVsbG8=" }] },
    },
    { to: "+447900900123", channel: "sms", category: "security", content: { sms: { text: "Hi" } } },
  ]);
});

test("In a batch, each notification gets the channel that it would get alone", async () => {
  const { client, asked } = remote();
  await client.sendMany([{ to: ADA }, { to: ID, subject: "Hi", text: "Hi" }, { to: ADA, also: ["push"] }], {
    template_id: "t",
  });
  assert.deepEqual(asked[0]?.body, {
    defaults: { template_id: "t" },
    notifications: [
      { to: ADA },
      { user_id: ID, channel: "email", content: { email: { subject: "Hi", text: "Hi" } } },
      { to: ADA, also: ["push"], channel: "email" },
    ],
  });
});

test("Values that would change the meaning of a request are refused before it is sent", async () => {
  const { client, asked } = remote();
  const missing = undefined as unknown as string;
  const circle: Record<string, unknown> = {};
  circle.circle = circle;
  for (
    const call of [
      client.send(ADA, "t", {}, { send_at: new Date("tomorrow") }),
      client.send(ADA, "t", circle),
      client.read(missing),
      client.preferences(".."),
    ].map((one) => assert.rejects(one, INVALID))
  ) await call;
  assert.deepEqual(asked, []);
});

test("An invalid id names no user, and gives no token for the whole API", async () => {
  const { client, asked } = remote();
  for (const id of [undefined, null, NaN, "", {}, { external_id: NaN }] as never[]) {
    await assert.rejects(client.inboxToken(id), INVALID);
    await assert.rejects(client.putUser(id, {}), INVALID);
    await assert.rejects(client.findUser(id), INVALID);
    await assert.rejects(client.changeFollowers("t", { add: [id] }), INVALID);
  }
  await assert.rejects(client.send([NaN], "t"), INVALID);
  assert.deepEqual(asked, []);
});

test("Users can be named by `{ external_id }`, and are looked up if a path needs their id", async () => {
  const { client, asked } = remote([() => Response.json({ id: ID, users: [{ id: ID }] })]);
  await client.send({ external_id: 17 }, "t", undefined, { actor: { external_id: 8 } });
  assert.deepEqual(asked.pop()?.body, { to: { external_id: "17" }, template_id: "t", actor: "8" });
  await client.preferences({ external_id: 17 });
  await client.preferences("external");
  await client.eraseUser({ external_id: 17 });
  assert.deepEqual(asked.map((one) => one.line), [
    "GET /v1/users/17/preferences",
    "GET /v1/users?external_id=external",
    `GET /v1/users/${ID}/preferences`,
    "GET /v1/users?external_id=17",
    `DELETE /v1/users/${ID}`,
  ]);
});

test("A filter without a value does not match everything", async () => {
  const { client, asked } = remote();
  for (const value of [undefined, null, "", []] as never[]) {
    await assert.rejects(client.cancelMany({ filter: { topic: value, status: ["scheduled"] } }), INVALID);
    await assert.rejects(client.call("DELETE /v1/dead-letters", { query: { template_id: value } }), INVALID);
    await assert.rejects(client.find({ user_id: value }), INVALID);
  }
  await assert.rejects(client.find({ status: [] }), INVALID);
  await client.find({ cursor: undefined as never, since: new Date(0) });
  assert.deepEqual(asked.map((one) => one.line), ["GET /v1/notifications?since=1970-01-01T00%3A00%3A00.000Z"]);
});

test("Sets and maps are converted, and values without a JSON form are named", async () => {
  const { client, asked } = remote();
  await client.send(ADA, "t", { a: new Set([1]), b: new Map([["c", 2n]]) });
  assert.deepEqual(asked[0]?.body, { to: ADA, template_id: "t", variables: { a: [1], b: { c: 2 } } });
  for (const price of [NaN, Infinity, new Error(), Promise.resolve()]) {
    await assert.rejects(client.send(ADA, "t", { rows: [{ price }] }), { message: /\$\.variables\.rows\[0\]\.price/ });
  }
});

test("Paths and queries are encoded", async () => {
  const { client, asked } = remote();
  await client.preferences("auth0|a/b?c");
  await client.find({ status: ["sent", "failed"], topic: "a&b" });
  assert.deepEqual(asked.map((one) => one.line), [
    "GET /v1/users/auth0%7Ca%2Fb%3Fc/preferences",
    "GET /v1/notifications?status=sent&status=failed&topic=a%26b",
  ]);
});

test("A write gets an idempotency key, unless it has its own", async () => {
  const { client, asked } = remote();
  const body = { to: ADA, template_id: "t" };
  await client.call("POST /v1/notifications", { body });
  await client.call("POST /v1/notifications", { body: { ...body, request_id: "order-17" } });
  await client.send(ADA, "t", {}, { request_id: "order-17" });
  await client.call("POST /v1/notifications", { body, headers: { "Idempotency-Key": "mine" } });
  await client.call("GET /v1/categories");
  assert.match(asked[0]?.key ?? "", /^[\w-]{36}$/);
  assert.deepEqual(asked.slice(1).map((one) => one.key), [null, null, "mine", null]);
});

test("Waiting ends with a finished notification, or with the time", async () => {
  const { client } = remote([false, false, true].map((settled) => () => Response.json({ settled })));
  assert.equal((await client.wait(ID, { seconds: 0 })).settled, false);
  assert.equal((await client.wait(ID, { seconds: 600 })).settled, true);
});
