import assert from "node:assert/strict";
import { createRequire } from "node:module";
import { test } from "node:test";
import { inspect } from "node:util";
import { type BatchItem, Refused, tidings, Unavailable } from "tidings-client";
import { type FakeTidings, fakeTidings } from "tidings-client/testing";
import { remote } from "./remote.ts";

const ADA = "ada@example.com";

function withFake(name: string, run: (fake: FakeTidings) => Promise<void>): void {
  test(name, async () => {
    const fake = fakeTidings();
    await run(fake).finally(() => fake.restore());
  });
}

withFake("The fake records each accepted notification once", async (fake) => {
  const send = () => tidings.send(ADA, "welcome", { name: "Ada" }, { request_id: "r1" });
  const { id } = await send();
  assert.equal((await send()).id, id);
  const { items } = await tidings.sendMany([{ to: ADA, variables: { a: 1 } }], {
    template_id: "t",
    variables: { b: 2 },
  });
  assert.deepEqual(fake.sent, [
    { id, to: ADA, template_id: "welcome", variables: { name: "Ada" }, request_id: "r1" },
    { id: items[0]?.id, to: ADA, template_id: "t", variables: { a: 1, b: 2 } },
  ]);
  assert.equal(fake.calls.length, 3);
  assert.equal((await tidings.wait(id)).status, "sent");
  assert.equal((await tidings.cancel(id)).status, "cancelled");
});

withFake("The fake fails until it recovers", async (fake) => {
  fake.refuse("unknown_user");
  await assert.rejects(tidings.send(ADA, "t"), (error) => error instanceof Refused && error.code === "unknown_user");
  fake.beUnavailable();
  await assert.rejects(tidings.send(ADA, "t"), Unavailable);
  fake.recover();
  await tidings.send(ADA, "t");
  assert.equal(fake.sent.length, 1);
});

withFake("The fake stores users, and needs a response for other calls", async (fake) => {
  const user = await tidings.putUser("a/7", { email: ADA });
  assert.deepEqual([await tidings.findUser("a/7"), await tidings.findUser(8)], [user, undefined]);
  const { push, sms, categories } = await tidings.setPreferences(7, { push: false, sms: null });
  assert.deepEqual([push, sms, categories], [false, true, {}]);
  const destination = await tidings.addDestination(7, { provider: "telegram", address: -17 }, { replace: true });
  assert.equal(destination.provider, "telegram");
  await tidings.removeDestination(7, destination.id);
  assert.equal((await tidings.changeFollowers("issue:17", { add: [7] })).added, 1);
  assert.ok((await tidings.inboxToken(7)).access_token);
  const followers = () => tidings.call("GET /v1/topics/{topic}/followers", { path: { topic: "issue:17" } });
  await assert.rejects(followers(), { code: "not_faked" });
  fake.respond("GET", "/v1/topics/issue:17/followers", { followers: [] });
  assert.deepEqual(await followers(), { followers: [] });
});

withFake("The fake replaces the gateway of all clients, also with `require`, until it is restored", async (fake) => {
  const { client, asked } = remote();
  await client.send(ADA, "t");
  await createRequire(import.meta.url)("tidings-client").tidings.send(ADA, "t");
  fake.restore();
  await client.send(ADA, "t");
  assert.deepEqual([fake.sent.length, asked.length], [2, 1]);
});

withFake("The fake rejects malformed requests and a reused `request_id`", async (fake) => {
  await assert.rejects(tidings.send(undefined as never, "t"), { code: "missing_recipient" });
  await assert.rejects(tidings.send(ADA, { subject: "Hi", text: "Hi" } as never), { code: "missing_category" });
  await assert.rejects(tidings.send(ADA, "t", {}, { sendAt: "" } as never), { message: /sendAt/ });
  await tidings.send(ADA, "t", { a: 1, b: 2 }, { request_id: "r" });
  await tidings.send(ADA, "t", { b: 2, a: 1 }, { request_id: "r" });
  await assert.rejects(tidings.send(ADA, "t", {}, { request_id: "r" }), { code: "idempotency_key_reused" });
  const { refused, items } = await tidings.sendMany([{ to: ADA, template_id: "u", request_id: "r" }]);
  assert.deepEqual([refused, items[0]?.problem?.code, fake.sent.length], [1, "idempotency_key_reused", 1]);
});

withFake("The fake rejects what the gateway rejects", async (fake) => {
  const hello = { subject: "Hi", text: "Hello", category: "general" };
  for (
    const wrong of [
      ...["", {}, [null], { external_id: null }, { externalId: "7" }].map((to) => ({ ...hello, to })),
      ...[{ email: { replyTo: ADA } }, { priority: "high" }, { text: "\0" }, { metadata: { a: 1 } }],
      ...[{ also: ["push"] }, { template_id: "t" }, { variables: { a: 1 } }, { user_id: "7" }],
      { dedupe_seconds: 60 },
      ...[{ send_at_local: new Date() }, { send_at: new Date(), send_at_local: "2027-01-31T09:00:00" }],
      ...[{ subject: undefined }, { text: undefined }, { subject: undefined, text: undefined }],
    ]
  ) {
    const item = { to: ADA, ...hello, ...wrong } as never;
    await assert.rejects(tidings.send((item as BatchItem).to!, item), { code: "invalid_request" }, inspect(wrong));
    assert.equal((await tidings.sendMany([item])).refused, 1);
  }
  await assert.rejects(tidings.putUser(7, { mail: ADA } as never), { message: /\$\.mail/ });
  assert.deepEqual(fake.sent, []);
  await tidings.send({ external_id: 7, locale: "en_GB" }, "t", {}, { actor: 8, send_at: "2027-01-31 09:00Z" });
  await tidings.send({ followers: true }, "t", {}, { topic: "issue:17" });
  await tidings.send([], "t", {}, { priority: null as never, send_at_local: "2027-01-31T09:00:00" });
});

withFake("An invalid notification fails its batch only with `all_or_nothing`", async (fake) => {
  const notifications = [{ to: ADA }, { to: undefined }, { to: ADA, variables: { price: NaN } }];
  const defaults = { template_id: "t", topic: "issue:17" };
  await assert.rejects(tidings.sendMany([{ to: ADA }, { to: "" }], { ...defaults, all_or_nothing: true }), Refused);
  const { accepted, items } = await tidings.sendMany(notifications, defaults);
  assert.deepEqual([accepted, fake.sent.length], [1, 1]);
  assert.equal(items[1]?.problem?.code, "missing_recipient");
  assert.match(items[2]?.problem?.detail ?? "", /price/);
});

withFake("The options of a batch are merged as the caller wrote them", async (fake) => {
  const hello = { subject: "Hi", text: "Hello" };
  const content = { email: hello };
  const [cc, bcc] = [{ cc: [ADA] }, { bcc: [ADA] }];
  const table: [defaults: BatchItem, own: BatchItem, sent: object][] = [
    [{ ...hello, sender: "shop" }, { email: cc }, { content, email: { sender: "shop", ...cc } }],
    [{ ...hello, email: bcc }, { sender: "shop" }, { content, email: { sender: "shop", ...bcc } }],
    [{ ...hello, email: { sender: "a" } }, { sender: "b" }, { content, email: { sender: "b" } }],
    [{ ...hello, sender: "a", email: bcc }, { email: { sender: "b" } }, { content, email: { sender: "b", ...bcc } }],
    [{ ...hello, email: bcc }, { email: cc }, { content, email: { ...bcc, ...cc } }],
    [{ ...hello, email: { ...bcc, reply_to: ADA } }, { email: { reply_to: null } }, { content, email: bcc }],
    [{ ...hello, sender: "shop", email: bcc }, { sender: null }, { content, email: bcc }],
    [{ ...hello, sender: "shop", email: bcc }, { email: null }, { content, email: { sender: "shop" } }],
    [{ ...hello, sender: "shop" }, { sender: null }, { content }],
    [{ ...hello, priority: "bulk", actor: 7 }, { priority: null, actor: null }, { content }],
    [{ ...hello, priority: "bulk" }, { priority: undefined }, { content, priority: "bulk" }],
    [{ ...hello, category: "news" }, { category: null }, { content, category: "news" }],
    [{ ...hello, category: "news" }, { category: "general" }, { content, category: "general" }],
    [{ ...hello, confidential: true }, { confidential: null }, { content, confidential: true }],
    [{ template_id: "t", category: "news", channel: "email" }, { category: null }, { template_id: "t" }],
    [{ subject: "Hi" }, { text: "Hello" }, { content }],
    [{ text: "Hello" }, { subject: "Hi" }, { content }],
    [{ ...hello, html: "<p>Hello" }, { html: null }, { content }],
    [{ subject: "Hi", html: "<p>Common" }, { text: "Hello" }, { content }],
    [hello, { html: "<p>Own" }, { content: { email: { subject: "Hi", html: "<p>Own" } } }],
    [{ subject: "Other", html: "<p>Other" }, { content }, { content }],
    [hello, { channel: "sms" }, { channel: "sms", content: { sms: { text: "Hello" } } }],
    [{ template_id: "t", variables: { a: 1 } }, hello, { content }],
    [{ ...hello, category: "news", channel: "email" }, { template_id: "t" }, { template_id: "t" }],
    [{ template_id: "t", variables: { a: 1 }, channel: "email" }, { variables: null }, { template_id: "t" }],
  ];
  for (const [defaults, own, sent] of table) {
    const usual = "content" in sent && { category: "transactional" };
    const { items } = await tidings.sendMany([{ to: ADA, ...own }], { ...usual, ...defaults });
    assert.deepEqual(fake.sent.pop(), { id: items[0]?.id, to: ADA, channel: "email", ...usual, ...sent });
  }
});

withFake("The fake updates users, keeps their mutes, and forgets erased users", async () => {
  const { id } = await tidings.putUser(7, { name: "Ada", attributes: { a: 1, b: 2 } });
  await tidings.updateUser(7, { email: ADA, attributes: { b: null } });
  const details = { name: "Ada", email: ADA, attributes: { a: 1 }, confirmed: { email: false } };
  assert.deepEqual(await tidings.findUser(7), { id, external_id: "7", ...details });
  await tidings.removeDevice(7, (await tidings.addDevice(7, { provider: "fcm", token: "t" })).id);
  await tidings.addDevice(7, { provider: "fcm", token: "t", written_at: "2020-01-31T09:00:00Z" });
  await tidings.removeDevice(7, "https://push.example/w?t=a%2b");
  for (const topic of ["a/", "b/"]) await tidings.mute(7, topic, { channel: "email" });
  await tidings.unmute(id, "a/", { channel: "email" });
  assert.deepEqual((await tidings.mutes(7)).mutes, [{ topic: "b/", category: null, channel: "email" }]);
  await tidings.eraseUser({ external_id: 7 });
  assert.deepEqual([await tidings.findUser(7), (await tidings.mutes(7)).mutes], [undefined, []]);
});

withFake("The fake stores the switches of a workspace as mutes", async () => {
  const acme = { topic: "acme/" };
  await tidings.choose(7, { sms: false, categories: { news: { email: false, push: false } } }, acme);
  await tidings.choose(7, { sms: true, categories: { news: { push: null } } }, acme);
  assert.deepEqual((await tidings.mutes(7)).mutes, [{ topic: "acme/", category: "news", channel: "email" }]);
  await assert.rejects(tidings.choose(7, { sms: false }, { topic: "acme" }), /such as `acme\/`/);
  await assert.rejects(tidings.choices(7, { topic: "acme" }), /such as `acme\/`/);
  await assert.rejects(tidings.choose(7, { quiet_hours: [] }, acme), /without `topic`/);
  await assert.rejects(tidings.choose(7, { sms: false }, { topic: undefined as never }), /`topic` has no value/);
});

withFake("The fake records each broadcast once", async (fake) => {
  const send = () => tidings.sendBroadcast("all", { subject: "Hi", text: "Hi", request_id: "r", per_second: 5 });
  const { id } = await send();
  assert.equal((await send()).id, id);
  const notification = { channel: "email", category: "marketing", content: { email: { subject: "Hi", text: "Hi" } } };
  const request = { audience: "all", request_id: "r", per_second: 5, skip_one_off: true, notification };
  assert.deepEqual(fake.broadcasts, [{ id, ...request }]);
  assert.equal((await tidings.pauseBroadcast(id)).status, "paused");
  assert.equal((await tidings.readBroadcast(id)).status, "paused");
});

withFake("The fake rejects a broadcast without a key", async (fake) => {
  await assert.rejects(tidings.sendBroadcast("all", "t", {}, {} as never), { code: "missing_request_id" });
  const body = { audience: "all", notification: { channel: "email", template_id: "t" } } as const;
  await tidings.call("POST /v1/broadcasts", { body }); // It adds the header.
  assert.equal(fake.broadcasts.length, 1);
});

withFake("The fake records a call that its caller does not await", async (fake) => {
  const sending = tidings.send(ADA, "t");
  assert.equal(fake.sent.length, 1);
  await sending;
});

withFake("The fake deduplicates, counts recipients, and suppresses an empty list", async (fake) => {
  const [BO, CY] = ["bo@example.com", "cy@example.com"];
  const send = (to: string | string[], dedupe_key: string) => tidings.send(to, "t", {}, { dedupe_key });
  const [first, second, other] = [await send(ADA, "single"), await send(ADA, "single"), await send(BO, "single")];
  assert.deepEqual([second.id, second.deduplicated, other.deduplicated], [first.id, true, undefined]);
  assert.equal(fake.sent.length, 2);
  const found = [];
  for (const to of [[ADA, BO, BO], [BO, CY], [CY], []]) {
    const { status, recipients, deduplicated } = await send(to, "listed");
    found.push(deduplicated ?? `${status} ${recipients}`);
  }
  assert.deepEqual(found, ["accepted 2", "accepted 1", true, "suppressed 0"]);
  for (const [batch, expected] of [[[ADA, BO, BO], [false, false, true]], [[CY, BO], [false, true]]] as const) {
    const { items } = await tidings.sendMany(batch.map((to) => ({ to, template_id: "t", dedupe_key: "shared" })));
    assert.deepEqual(items.map((one) => !!one.deduplicated), expected);
  }
});

withFake("The fake moves a reminder, moves it back, and cancels it by its key", async (fake) => {
  const today = Date.now();
  const remind = (hour: number, request_id?: string) =>
    tidings.send(ADA, "t", {}, { replace_key: "table-17", send_at: new Date(today + hour * 3_600_000), request_id });
  const [first, second, third] = [await remind(19, "19"), await remind(20, "20"), await remind(19, "19")];
  assert.deepEqual([first.replaced, second.replaced, third.replaced], [undefined, [first.id], [second.id]]);
  assert.deepEqual([(await remind(19)).id, (await remind(19, "19")).id, fake.sent.length], [third.id, third.id, 3]);
  assert.equal((await tidings.cancelMany({ filter: { replace_key: "table-17" } })).cancelled, 1);
});

withFake("The fake sends one reminder if a job runs twice", async (fake) => {
  const remind = (send_at: string, run = "1") =>
    tidings.send(ADA, "t", {}, { replace_key: "table-17", send_at, metadata: { run } });
  await remind("2020-01-01T10:00:00Z");
  assert.equal((await remind("2020-01-01T10:05:00Z", "2")).deduplicated, true);
  const year = new Date().getFullYear() + 1;
  await remind(`${year}-01-02T10:00:00Z`);
  assert.equal((await remind(`${year}-01-02T11:00:00+01:00`)).deduplicated, true);
  assert.equal((await remind(`${year}-01-02T10:00:00Z`, "2")).replaced?.length, 1);
  assert.equal(fake.sent.length, 3);
  await assert.rejects(tidings.send(ADA, "t", {}, { replace_key: " " }), /replace_key/);
});

withFake("A template may have its category beside it, which does not make it confidential", async (fake) => {
  await tidings.send(ADA, "reset", {}, { category: "security" });
  assert.deepEqual(fake.sent.map((one) => [one.category, one.confidential]), [["security", undefined]]);
});

withFake("The fake records the defaults of `confidential` and `unless`", async (fake) => {
  const code = { category: "security", subject: "Your code", text: "123456" };
  await tidings.send(ADA, code);
  await tidings.send(ADA, code, { confidential: false });
  await tidings.send(ADA, "t", {}, { channel: "push", fallback: { channel: "email" } });
  assert.deepEqual(fake.sent.map((one) => one.confidential ?? one.fallback?.unless), [true, false, "reached"]);
});

withFake("The fake says where From comes from", async () => {
  const message = { from: ADA, category: "general", subject: "Hi", text: "Hi" };
  await assert.rejects(tidings.send(ADA, message), { code: "invalid_request", message: /TIDINGS_EMAIL_SENDER/ });
});
