import assert from "node:assert/strict";
import { test } from "node:test";
import { tidings } from "tidings-client";
import { fakeTidings } from "tidings-client/testing";
import { remote, type Reply } from "./remote.ts";

const INVALID = { name: "Refused", code: "invalid_request" };

function page(cancelled: number, withdrawn: number, left: number): Reply {
  return () => Response.json({ cancelled, withdrawn, left, refused: 0, items: [] });
}

test("`withdraw` repeats its request while some are left, and sums the counts", async () => {
  const { client, asked } = remote([page(1_000, 0, 1_200), page(3, 1_000, 197), page(0, 197, 0)]);
  const result = await client.withdraw({ user_id: { external_id: 17 }, topic: "acme/", reason: "Left" });
  assert.deepEqual(result, { cancelled: 1_003, withdrawn: 1_197 });
  const request = { filter: { user_id: "17", topic: "acme/" }, withdraw: true, reason: "Left" };
  assert.deepEqual(asked.map((one) => one.body), [request, request, request]);
});

test("`withdraw` refuses a filter without a value, because the others alone would match more", async () => {
  const { client, asked } = remote();
  const filters = [{}, { topic: "acme/", user_id: undefined }, { user_id: 17, topic: undefined }, { request_id: "" }];
  for (const which of filters) await assert.rejects(client.withdraw(which as never), INVALID);
  assert.deepEqual(asked, []);
});

test("`markInbox` has the topic in its query, and refuses a missing one", async () => {
  const { client, asked } = remote();
  await client.markInbox(17, "acme/c++", { read: true });
  await assert.rejects(client.markInbox(17, undefined as never, { read: true }), INVALID);
  assert.deepEqual(asked.map((one) => [one.line, one.body]), [
    ["POST /v1/users/17/inbox/mark?topic=acme%2Fc%2B%2B", { read: true }],
  ]);
});

test("The fake records withdrawing and marking", async () => {
  const fake = fakeTidings();
  try {
    assert.deepEqual(await tidings.withdraw({ request_id: "comment-7" }), { cancelled: 0, withdrawn: 0 });
    assert.equal((await tidings.markInbox(17, "page:7", { read: true })).counts.unread, 0);
    assert.deepEqual(fake.calls[0]?.body, { request_ids: ["comment-7"], withdraw: true });
    assert.deepEqual(fake.calls.map((one) => one.path), ["/v1/notifications/cancel", "/v1/users/17/inbox/mark"]);
  } finally {
    fake.restore();
  }
});
