// Calls that no compiler has checked.
import assert from "node:assert/strict";
import { Buffer } from "node:buffer";
import { createRequire } from "node:module";
import { test } from "node:test";
import { Refused, TidingsError, Unavailable } from "tidings-client";
import { accepted, ID, lost, remote } from "./remote.ts";

const ADA = "ada@example.com";
const INVALID = { name: "Refused", code: "invalid_request" };
const HELLO = { subject: "Hi", text: "Hello" };
const NO_VALUES = [undefined, null, () => ADA, Symbol(), { toJSON() {} }];

test("A recipient without a value is sent as null, which every gateway rejects", async () => {
  const { client, asked } = remote();
  const event = { template_id: "t", topic: "issue:17" };
  for (const value of NO_VALUES) {
    await client.send(value, "t", {}, { topic: "issue:17" });
    await client.sendToFollowers("issue:17", HELLO, { to: value }).catch((error) =>
      assert.ok(error instanceof Refused)
    );
    for (const operation of ["POST /v1/notifications", "post /v1/notifications/", "POST /v1/notifications/dry-run"]) {
      await client.call(operation, { body: { ...event, to: value } });
      await client.call(operation, { body: { ...event, user_id: value } });
    }
  }
  for (const { body } of asked.splice(0)) assert.equal(body.to, null);
  await client.call("POST /v1/notifications", { body: { ...event, to: undefined, user_id: ID } });
  await client.send({ followers: true }, "t", undefined, { topic: "issue:17" });
  assert.deepEqual(asked.map((one) => one.body), [{ ...event, user_id: ID }, { ...event, to: { followers: true } }]);
});

test("In a batch, a recipient without a value gets neither the followers nor the default", async () => {
  const { client, asked } = remote();
  for (const defaults of [{ to: ADA }, { to: ID }, { to: { followers: true }, topic: "t" }]) {
    await client.sendMany([{ to: undefined }, { to: ADA }], { ...defaults, template_id: "t" });
    const notifications = [{ user_id: undefined }, { to: ADA }];
    await client.call("POST /v1/notifications/batch", { body: { notifications, defaults } });
  }
  for (const { body } of asked.splice(0)) assert.deepEqual(body.notifications, [null, { to: ADA }]);
  await client.sendMany([{}, { to: undefined }], { to: undefined, topic: "t", template_id: "t" });
  assert.deepEqual(asked[0].body.notifications, [{ to: null }, { to: null }]);
  await assert.rejects(client.sendMany([{ to: undefined }], { to: ADA, all_or_nothing: true }), INVALID);
});

test("A batch that is not a list of objects does not reach the followers", async () => {
  const { client, asked } = remote();
  const defaults = { to: { followers: true }, topic: "issue:17", template_id: "t" };
  const later = async function* () {
    yield { to: ADA };
  };
  const call = (notifications) => client.call("POST /v1/notifications/batch", { body: { notifications, defaults } });
  for (const send of [(list) => client.sendMany(list, defaults), call]) {
    for (const list of [later(), {}, undefined, ADA, Promise.resolve([])]) await assert.rejects(send(list), INVALID);
    assert.deepEqual(asked, []);
    const invalid = [later(), Promise.resolve({ to: ADA }), ADA, [], new Map(), /a/, undefined];
    await send([...invalid, { to: ADA }].values());
    assert.deepEqual(asked.pop().body.notifications, [...invalid.map(() => null), { to: ADA }]);
  }
});

test("An own id without a value is refused if no channel uses the address", async () => {
  const { client, asked } = remote();
  const ways = (channel) => [{ channel }, { channel, also: ["sms"] }, { channel: "sms", fallback: { channel } }];
  for (const external_id of [undefined, null]) {
    const to = { external_id, email: ADA };
    for (const way of ["inbox", "push", "chat"].flatMap(ways)) {
      for (
        const call of [
          () => client.send(to, HELLO, way),
          () => client.send([ADA, to], HELLO, way),
          () => client.sendMany([{ to }], { ...way, all_or_nothing: true }),
          () => client.sendMany([way], { to, all_or_nothing: true }),
          () => client.call("POST /v1/notifications", { body: { to, ...way } }),
          () => client.call("POST /v1/schedules", { body: { notification: { to, ...way } } }),
        ]
      ) await assert.rejects(call(), { ...INVALID, message: /`external_id` has no value/ });
    }
    assert.deepEqual(asked, []);
    await assert.rejects(client.call("POST /v1/notifications", { body: { to, content: { inbox: {} } } }), INVALID);
    await client.send(to, HELLO, { also: ["inbox"] });
    await client.send([ADA, to], "t", {}, { channel: "push", fallback: { channel: "email" } });
    await client.send({ external_id, phone: "+4915112345678" }, "t", {}, { channel: "sms", also: ["chat"] });
    await client.call("POST /v1/notifications", { body: { to, also: ["inbox"] } });
    await client.send({ ...to, device: { provider: "fcm", token: "t" } }, "t", {}, { channel: "push" });
    await client.sendMany([{ to: 7 }, { user_id: ID }], { to, channel: "inbox", all_or_nothing: true });
    assert.equal(asked.splice(0).length, 6);
  }
});

test("A misspelt recipient without a value does not reach the followers", async () => {
  const { client, asked } = remote();
  const items = [{ external_id: undefined }, { userId: null }, { to: ADA, userId: undefined }, { locale: undefined }];
  await client.sendMany(items, { to: { followers: true }, topic: "t", template_id: "t" });
  assert.deepEqual(asked[0].body.notifications, [null, null, { to: ADA }, {}]);
  const whole = client.sendMany(items.toReversed(), { to: { followers: true }, topic: "t", all_or_nothing: true });
  await assert.rejects(whole, { message: /^\$\.notifications\[2]: `userId`/ });
});

test("A mute is not widened by an undefined option", async () => {
  const { client, asked } = remote();
  await assert.rejects(client.mute(7, "acme/", { category: undefined }), INVALID);
  await assert.rejects(client.unmute(7, "acme/", { channel: undefined }), INVALID);
  await client.unmute(7, "acme/", { topic: "acme/", category: null });
  assert.deepEqual(asked.map((one) => one.body), [{ remove: [{ topic: "acme/", category: null }] }]);
});

test("An erasure sends only the caller's decision about guests", async () => {
  const { client, asked } = remote();
  for (const addresses of [undefined, null, [], [null]]) await client.erase({ external_id: 7, addresses });
  assert.deepEqual(asked.map((one) => one.body.addresses), [undefined, undefined, [], []]);
  for (const include_paired of [undefined, false, true]) await client.eraseUser(7, { include_paired });
  const queries = asked.slice(-3).map((one) => one.line.split("?")[1]);
  assert.deepEqual(queries, [undefined, "include_paired=false", "include_paired=true"]);
});

test("Numbers in attributes and in conditions on them follow the rule for variables", async () => {
  const { client, asked } = remote();
  const big = { toFixed: () => "5", toJSON: () => "5" };
  const long = { _bsontype: "Long", toString: () => "7" };
  const attributes = { values: [0n, 2n ** 53n, big, long] };
  const to = { external_id: 7n, attributes };
  await client.putUser(7, { attributes });
  await client.updateUser({ _bsontype: "ObjectId", toString: () => "65af" }, { attributes });
  await client.send(to, "t");
  await client.sendMany([{ to: [to] }], { to });
  const [put, patch, one, { notifications, defaults }] = asked.map((one) => one.body);
  for (const user of [put, patch, one.to, notifications[0].to[0], defaults.to]) {
    assert.deepEqual(user.attributes, { values: [0, "9007199254740992", 5, 7] });
  }
  assert.equal(asked[1].line, "PATCH /v1/users/65af");
  const body = { filter: { all: [{ field: "attributes.seats", in: [5n] }, { field: "external_id", is: 5n }] } };
  await client.call("PUT /v1/audiences/{audience_id}", { path: { audience_id: "a" }, body });
  assert.deepEqual(asked.pop().body.filter.all.map((one) => one.in ?? one.is), [[5], "5"]);
});

test("An amount of money keeps its own JSON", async () => {
  const { client, asked } = remote();
  const forms = [{ amount: "19.90", currency: "EUR" }, "19.90 EUR", 1990];
  await client.send(ADA, "t", { prices: forms.map((form) => ({ toFixed: () => "19.90", toJSON: () => form })) });
  assert.deepEqual(asked[0].body.variables.prices, forms);
});

test("Calls can share their options", async () => {
  const { client } = remote([() => Response.json({ id: ID, settled: true })]);
  const options = { seconds: 5, signal: new AbortController().signal, label: "ours" };
  assert.deepEqual([(await client.read(ID, options)).id, (await client.wait(ID, options)).id], [ID, ID]);
});

test("An argument overrides the option with its name", async () => {
  const { client, asked } = remote();
  await client.send(ADA, { ...HELLO, to: "bob@example.com" });
  await client.send([ADA], HELLO, { to: [ADA] });
  await client.send(ID, HELLO, { user_id: "7" });
  await client.sendToFollowers("a", HELLO, { topic: "b" });
  await client.sendBroadcast("a", HELLO, { audience: "b", request_id: "r" });
  await client.mute(7, "a", { topic: "b" });
  await client.inboxToken(7, { recipient: "8" });
  const named = asked.map(({ body }) =>
    body.topic ?? body.to ?? body.user_id ?? body.audience ?? body.add ?? body.recipient
  );
  assert.deepEqual(named, [ADA, [ADA], ID, "a", "a", [{ topic: "a" }], "7"]);
});

test("A recipient in a getter is sent", async () => {
  const { client, asked } = remote();
  class Row {
    topic = "issue:17";
    get to() {
      return ADA;
    }
  }
  await client.call("POST /v1/notifications", { body: new Row() });
  await client.call("POST /v1/notifications/batch", { body: { notifications: [new Row()] } });
  assert.deepEqual([asked[0].body.to, asked[1].body.notifications[0].to], [ADA, ADA]);
});

test("A field without a value does not widen a removal", async () => {
  const { client, asked } = remote();
  for (const value of NO_VALUES) {
    await assert.rejects(client.cancelMany({ filter: { topic: value, status: ["scheduled"] } }), INVALID);
    const input = { path: { user_id: 7 }, query: { topic: value } };
    await assert.rejects(client.call("DELETE /v1/users/{user_id}/topics", input), INVALID);
  }
  await assert.rejects(client.call("POST /v1/tokens", { recipient: "7" }), { message: /`recipient` belongs in / });
  await assert.rejects(client.call("DELETE /v1/dead-letters", { query: new URLSearchParams("id=1") }), INVALID);
  assert.deepEqual(asked, []);
  await client.call("POST /v1/tokens", { body: { recipient: 7, scopes: undefined } });
  assert.deepEqual(asked[0].body, { recipient: "7" });
});

test("A dry run by its query is a response, although it has no id", async () => {
  const { client } = remote([() => Response.json({ would: "send" })]);
  const input = { query: { dry_run: true }, body: { to: ADA, template_id: "t" } };
  assert.deepEqual(await client.call("POST /v1/notifications", input), { would: "send" });
});

test("An option that a cancel would ignore is refused", async () => {
  const { client, asked } = remote();
  await assert.rejects(client.cancelMany({ filter: { topic: "t" } }, { dry_run: true }), INVALID);
  assert.deepEqual(asked, []);
});

test("A generator can reuse its objects", async () => {
  const { client, asked } = remote();
  const item = { to: "", variables: { lines: [] } };
  function* items() {
    for (const name of ["ada", "bo"]) {
      item.to = `${name}@example.com`;
      item.variables.lines[0] = name;
      yield item;
    }
  }
  await client.sendMany(items(), { template_id: "t" });
  const sent = asked[0].body.notifications.map((one) => [one.to, ...one.variables.lines]);
  assert.deepEqual(sent, [[ADA, "ada"], ["bo@example.com", "bo"]]);
});

test("Options after your own content apply", async () => {
  const { client, asked } = remote();
  await client.send(ADA, HELLO, { request_id: "r" });
  await client.send(ADA, HELLO, {}, { request_id: "r" });
  const body = { to: ADA, channel: "email", content: { email: HELLO }, request_id: "r" };
  assert.deepEqual(asked.map((one) => [one.body, one.key]), [[body, null], [body, null]]);
  await assert.rejects(client.send(ADA, { ...HELLO, request_id: "a" }, { request_id: "b" }), { message: /twice/ });
});

test("An argument that would be ignored is refused", async () => {
  const { client, asked } = remote();
  for (
    const call of [
      () => client.send(ADA, "t", {}, {}, { request_id: "r" }),
      () => client.send(ADA, "t", {}, "order-17"),
      () => client.send(ADA, "t", {}, Promise.resolve({ request_id: "r" })),
      () => client.send(ADA, HELLO, "order-17"),
      () => client.send(ADA, undefined, HELLO),
      () => client.sendMany([{ to: ADA }], "welcome"),
      () => client.sendMany([{ to: ADA }], {}, { template_id: "t" }),
      () => client.inboxToken(7, 60),
      () => client.eraseUser(7, { includePaired: true }),
      () => client.sendToFollowers("a", HELLO, { to: ADA }),
      () => client.sendToFollowers("a", HELLO, { user_id: ID }),
      () => client.changeFollowers("t", ["17"]),
    ]
  ) await assert.rejects(call(), INVALID);
  assert.deepEqual(asked, []);
  await Promise.all([ID].map(client.read.bind(client)));
  assert.equal(asked.length, 1);
});

test("A harmless extra argument is ignored", async () => {
  const { client, asked } = remote();
  await client.putUser(7, { name: "Ada" }, {});
  await client.putUser(7, { name: "Ada" }, { cache: false });
  await client.send(ADA, "t", {}, {}, {}, { request_id: undefined });
  assert.equal(asked.length, 3);
});

test("One id in place of a list is one user", async () => {
  const { client, asked } = remote();
  for (const add of ["17", 17, 17n, { external_id: 17 }, new Set([17]), [17].values()]) {
    await client.changeFollowers("t", { add });
    assert.deepEqual(asked.pop().body, { add: ["17"], remove: [] });
  }
});

test("A number is an own id, unless it has lost digits", async () => {
  const { client, asked } = remote();
  await client.send(17, "t");
  await client.send(2n ** 60n, "t");
  await client.find({ user_id: { external_id: 17n } });
  assert.deepEqual(asked.map((one) => one.body?.to.external_id ?? one.line), [
    "17",
    "1152921504606846976",
    "GET /v1/notifications?user_id=17",
  ]);
  for (const id of [2 ** 60, NaN]) {
    await assert.rejects(client.send({ external_id: id }, "t"), INVALID);
    await assert.rejects(client.send(ADA, "t", {}, { actor: id }), INVALID);
    await assert.rejects(client.eraseUser(id), INVALID);
  }
});

test("A BigInt or a Decimal in variables is a number, if that has the same digits", async () => {
  const { client, asked } = remote();
  const decimal = (digits) => ({ [Symbol.toStringTag]: "Decimal", toFixed: () => digits, toJSON: () => digits });
  const values = [5n, 0n, 2n ** 53n, decimal("5"), decimal("19.90")];
  await client.send(ADA, "t", { values }, { metadata: { order: 5n } });
  assert.deepEqual(asked[0].body.variables, { values: [5, 0, "9007199254740992", 5, "19.90"] });
  assert.deepEqual(asked[0].body.metadata, { order: "5" });
  await assert.rejects(client.send(ADA, "t", { price: decimal("NaN") }), INVALID);
});

test("Half an emoji becomes the replacement character", async () => {
  const { client, asked } = remote();
  await client.send(ADA, "t", { ["😀".slice(1)]: "😀😀".slice(0, 3) });
  assert.deepEqual(asked[0].body.variables, { "\uFFFD": "😀\uFFFD" });
});

test("Each kind of bytes can be an attachment or an import", async () => {
  const { client, asked } = remote();
  const bytes = new TextEncoder().encode("email");
  for (const content of [bytes, bytes.buffer, Buffer.from("email"), new Blob([bytes], { type: "text/csv" })]) {
    await client.send(ADA, { ...HELLO, email: { attachments: [{ filename: "a", content }] } });
    assert.equal(asked.pop().body.email.attachments[0].content, btoa("email"));
    await client.call("POST /v1/users/import", { body: content });
    assert.deepEqual([asked[0].body.type, await asked.pop().body.text()], ["text/csv", "email"]);
  }
  await client.call("POST /v1/users/import", { body: '{"email": "ada@example.com"}' });
  assert.equal(asked.pop().body.type, "application/x-ndjson");
  await assert.rejects(client.call("POST /v1/users/import", { body: [{ email: ADA }] }), INVALID);
});

test("A write gets a key only where the description of the API allows it", async () => {
  const { client, asked } = remote();
  const body = { audience: "all", notification: { channel: "email", template_id: "t" } };
  await client.call("POST /v1/broadcasts", { body });
  await client.call("POST /v1/users/import", { body: new Uint8Array(2 * 1024 ** 2) });
  await client.call("POST /v1/of-a-newer-gateway");
  await client.call("POST /v1/broadcasts", { body: { ...body, request_id: "r" } });
  await client.sendBroadcast("all", "t", {}, { request_id: "r" });
  await client.call("POST /v1/users/import", { body: new Uint8Array(2 * 1024 ** 2 + 1) });
  await client.call("PUT /v1/partials/{name}", { path: { name: "p" }, body: { html: "é".repeat(1024 ** 2) } });
  await client.call("POST /v1/notifications/search", { body: { text: "a" } });
  assert.deepEqual(asked.map((one) => one.key !== null), [true, true, true, false, false, false, false, false]);
});

test("The retry of a new destination has the key of its first attempt", async () => {
  const { client, asked } = remote([lost, accepted]);
  await client.addDestination(7, { provider: "webhook", address: "https://shop.test" });
  assert.ok(asked[0].key);
  assert.equal(asked[1].key, asked[0].key);
});

test("`instanceof` recognises the errors of another copy of the package", () => {
  const other = createRequire(import.meta.url)("tidings-client");
  class Own extends Refused {}
  const kinds = (error) => [TidingsError, Refused, Unavailable, Own].map((one) => error instanceof one);
  assert.notEqual(other.Refused, Refused);
  assert.deepEqual(kinds(new other.Refused({})), [true, true, false, false]);
  assert.deepEqual(kinds(new other.Unavailable({})), [true, false, true, false]);
  assert.deepEqual(kinds(new Own({})), [true, true, false, true]);
  for (const value of [null, "Refused", new Error()]) assert.ok(!kinds(value).includes(true));
});

test("A broadcast can be resumed with the newest template", async () => {
  const { client, asked } = remote();
  await client.resumeBroadcast(ID);
  await client.resumeBroadcast(ID, { newest_template: true });
  const plain = `POST /v1/broadcasts/${ID}/resume`;
  assert.deepEqual(asked.map(({ line }) => line), [plain, `${plain}?newest_template=true`]);
});
