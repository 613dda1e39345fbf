import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { fileURLToPath } from "node:url";
import { type Refused, tidings } from "tidings-client";
import { fakeTidings } from "tidings-client/testing";

const ADA = "ada@example.com";
const FOLDER = fileURLToPath(new URL("templates", import.meta.url));
const IMPORTED = JSON.parse(readFileSync(`${FOLDER}/test-double.json`, "utf8"));

function outcome(call: Promise<unknown>): Promise<string> {
  return call.then(() => "accepted", (error: Refused) => `${error.code} ${error.errors.map((one) => one.field)}`);
}

for (const [kind, templates] of [["folder", FOLDER], ["imported file", IMPORTED]]) {
  test(`The fake checks templates with their ${kind}`, async () => {
    const fake = fakeTidings({ templates });
    const all = { name: "Ada", plan: "free" };
    const outcomes = await Promise.all([
      tidings.send(ADA, "welcome", all),
      tidings.send(ADA, "welcome", { short: "Hi", plan: "free" }, { channel: "push" }),
      tidings.send(ADA, "constructor", all),
      tidings.send(ADA, "welcome", { ...all, name: undefined }),
      tidings.send(ADA, "welcome", all, { also: ["push"] }),
      tidings.send(ADA, "welcome", all, { channel: "sms" }),
      tidings.send(ADA, "welcome", { name: "Ada" }),
      tidings.call("POST /v1/broadcasts", {
        body: { request_id: "news", audience: "everyone", notification: { channel: "email", template_id: "news" } },
      }),
    ].map(outcome)).finally(() => fake.restore());
    assert.deepEqual(outcomes, [
      "accepted",
      "accepted",
      "unknown_template $.template_id",
      "missing_variable $.variables.name",
      "missing_variable $.variables.short",
      "template_lacks_channel $.channel",
      "invalid_variables $.variables.plan",
      "unknown_template $.template_id",
    ]);
    assert.equal(fake.sent.length, 2);
  });
}

test("The fake names the command that writes a missing file", () => {
  assert.throws(() => fakeTidings({ templates: `${FOLDER}/missing` }), /run `tidings templates pull/);
});
