import assert from "node:assert/strict";
import { test } from "node:test";
import { tidings } from "tidings-client";
import { fakeTidings } from "tidings-client/testing";
import { ID, remote } from "./remote.ts";

const ADA = "ada@example.com";

test("operations on users take numbers, empty fields, one address and the result of send", async () => {
  const { client, asked } = remote();
  await client.identify(0, { phone: "", email: ADA, confirmed: true });
  await client.subscribe("news", 7n, { category: "offers" });
  await client.unsubscribe("news", ADA);
  await client.merge(7, { from: { external_id: 8 }, dry_run: true });
  await client.erase({ external_id: 7, addresses: ADA, unsubscribe: true, after: { id: ID } });
  await client.erase({ addresses: new Set([ADA, "", null]), unsubscribe: false });
  assert.deepEqual(asked.map(({ line, body }) => [line, body]), [
    ["POST /v1/users/identify", { external_id: "0", phone: null, email: ADA, confirmed: true }],
    ["POST /v1/audiences/news/subscribe", { to: { external_id: "7" }, category: "offers" }],
    ["POST /v1/audiences/news/unsubscribe", { to: ADA }],
    ["POST /v1/users/7/merge/dry-run", { from: "8" }],
    ["POST /v1/users/erase", { external_id: "7", addresses: [ADA], unsubscribe: true, after: ID }],
    ["POST /v1/users/erase", { addresses: [ADA] }],
  ]);
});

test("a destination only replaces others if you ask for it", async () => {
  const { client, asked } = remote();
  const { signal } = new AbortController();
  for (const options of [undefined, { replace: false, signal }, { replace: true }]) {
    await client.addDestination(7, { provider: "telegram", address: -17 }, options);
  }
  const line = "POST /v1/users/7/destinations";
  assert.deepEqual(asked.map((one) => one.line), [line, line, `${line}?replace=true`]);
});

test("a call that would miss its person, or lose an option, is not sent", async () => {
  const { client, asked } = remote();
  const mistakes: [string, ...unknown[]][] = [
    ["identify", undefined, { email: ADA }],
    ["identify", 7, { email: ADA }, { confirmed: true }],
    ["subscribe", "news", undefined],
    ["subscribe", "news", ADA, "offers"],
    ["merge", 7, 8],
    ["merge", 7, { from: 8 }, { dry_run: true }],
    ["erase", "member-7"],
    ["erase", { external_id: undefined, addresses: [ADA] }],
    ["erase", { addresses: [""] }],
    ["erase", { external_id: 7, after: Promise.resolve({ id: ID }) }],
    ["erase", { external_id: 7 }, { after: ID }],
  ];
  for (const [method, ...given] of mistakes) {
    await assert.rejects(Reflect.get(client, method).apply(client, given), { code: "invalid_request" });
  }
  assert.deepEqual(asked, []);
});

test("the header, an obstacle and an unmerged guest are logged", async () => {
  const warning = JSON.stringify([{ code: "switch_without_effect", field: "$.email", message: "It stays off" }]);
  const unmerged_guests = [{ id: ID, reason: "bounced" }, { id: ID, reason: "merge_off" }];
  const { client } = remote([
    () => Response.json({}, { headers: { "Tidings-Warning": warning } }),
    () => Response.json({ user_id: ID, obstacle: { reason: "complaint", message: "Listed" } }),
    () => Response.json({ id: ID, unmerged_guests }, { headers: { "Tidings-Warning": "[{" } }),
  ]);
  const logged: string[] = [];
  const { warn } = console;
  console.warn = (line) => logged.push(line);
  try {
    await client.setPreferences(7, { email: true });
    await client.subscribe("news", ADA);
    await client.identify(7, { email: ADA, confirmed: true });
  } finally {
    console.warn = warn;
  }
  assert.match(logged.join("\n"), /^.*It stays off\n.*complaint.*\n.*bounced.*$/);
});

test("the double patches, merges, exports and erases accounts", async () => {
  const fake = fakeTidings();
  try {
    const ada = await tidings.identify(1, { email: ADA, confirmed: true, attributes: { plan: "pro", old: 1 } });
    const same = await tidings.identify(1, { email: ADA, name: "", attributes: { old: null } });
    assert.deepEqual([same.id, same.confirmed, same.attributes], [ada.id, { email: true }, { plan: "pro" }]);
    const twin = await tidings.identify(2, { name: "Ada", email: "other@example.com" });
    assert.deepEqual(twin.confirmed, { email: false });
    assert.equal((await tidings.merge(1, { from: 2, dry_run: true })).user.name, "Ada");
    await assert.rejects(tidings.merge(1, { from: 2, dryRun: true } as never), { code: "invalid_request" });
    assert.equal((await tidings.findUser(2))?.id, twin.id);
    assert.deepEqual(await tidings.merge(1, { from: 2 }), await tidings.merge(1, { from: 2 }));
    assert.equal((await tidings.exportUser(2)).user.email, ADA);
    assert.equal((await tidings.subscribe("news", 2)).user_id, ada.id);
    assert.equal((await tidings.unsubscribe("news", ADA)).subscribed, false);
    const weekly = { path: { audience_id: "weekly" }, body: { name: "Weekly news", category: "weekly" } };
    await tidings.call("PUT /v1/audiences/{audience_id}", weekly);
    assert.equal((await tidings.subscribe("weekly", 1)).category, "weekly");
    await assert.rejects(tidings.merge(1, { from: ada.id }), { code: "same_user" });
    await assert.rejects(tidings.erase({ external_id: 2 }), { code: "merged_user" });
    await assert.rejects(tidings.eraseUser(twin.id), { code: "merged_user" });
    await assert.rejects(tidings.erase({ external_id: 1, unsubscribe: "yes" as never }), { code: "invalid_request" });
    assert.deepEqual(await tidings.erase({ external_id: 1, unsubscribe: true }), { erased: [ada.id, twin.id] });
    assert.equal(await tidings.findUser(2), undefined);
  } finally {
    fake.restore();
  }
});
