import assert from "node:assert/strict";
import { test } from "node:test";
import { outboxRequest } from "tidings-client";
import { remote } from "./remote.ts";

const ADA = "ada@example.com";

test("A row's request is the one that `send` posts", async () => {
  const { client, asked } = remote();
  const options = { replace_key: "table-17", send_at: new Date(), signal: new AbortController().signal };
  const message = { subject: "Hi", text: "Hi", email: { attachments: [{ filename: "a", content: Uint8Array.of(0) }] } };
  await client.send(17, "reminder", { total: 5n }, options);
  await client.send({ followers: true }, message, { topic: "issue:17", category: "general" });
  assert.deepEqual([
    outboxRequest(17, "reminder", { total: 5n }, options),
    outboxRequest({ followers: true }, message, { topic: "issue:17", category: "general" }),
  ], asked.map((one) => one.body));
});

test("A row's request has no characters that `jsonb` rejects", () => {
  const { variables } = outboxRequest(ADA, "welcome", { "a\0": ["Cut \ud83d, path \\\0, escape \\u0000 👋"] });
  assert.deepEqual(variables, { a: ["Cut \ufffd, path \\, escape \\u0000 👋"] });
});

test("A row cannot reach the followers by accident", () => {
  for (const to of [undefined, null, () => ADA]) {
    const build = () => outboxRequest(to as never, "comment", {}, { topic: "issue:17" });
    assert.throws(build, { name: "Refused", message: /followers: true/ });
  }
});

test("A row has no fields that the relay rejects", () => {
  const email = { attachments: [{ filename: "a", content: new Blob(["a"]) }] };
  assert.throws(() => outboxRequest(ADA, "welcome", {}, { request_id: "a" }), /dedupe_key/);
  assert.throws(() => outboxRequest(ADA, "welcome", {}, { send_at: new Date() }), /column/);
  assert.throws(() => outboxRequest(ADA, "welcome", {}, { email }), /arrayBuffer/);
  assert.throws(() => outboxRequest(ADA, { subject: "Hi", text: "Hi" } as never), { code: "missing_category" });
  const empty = { request_id: null, send_at: null } as never;
  assert.deepEqual(outboxRequest(ADA, "welcome", undefined, empty), { to: ADA, template_id: "welcome" });
});
