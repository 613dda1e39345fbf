import assert from "node:assert/strict";
import process from "node:process";
import { test } from "node:test";
import { Unavailable } from "tidings-client";
import { ID, lost, problem, remote } from "./remote.ts";

const ADA = "ada@example.com";

/** The lines that an action logs. */
async function logOf(action: () => Promise<unknown>): Promise<string[]> {
  const lines: string[] = [];
  const { warn } = console;
  console.warn = (line) => lines.push(line);
  try {
    await action();
  } finally {
    console.warn = warn;
  }
  return lines;
}

/** A warning that this process has not logged yet. */
const newWarning = (code = "unknown_category") => ({ code, field: "$.category", message: crypto.randomUUID() });
const replying = (body: object) => remote([() => Response.json(body)]).client;

test("A repeated warning of a send, a batch, a broadcast or a cancel is logged once", async () => {
  const calls: ((result: object) => Promise<unknown>)[] = [
    (result: object) => replying(result).send(ADA, "welcome"),
    (result: object) => replying({ items: [result, result] }).sendMany([{ to: ADA, template_id: "welcome" }]),
    (result: object) => replying(result).sendBroadcast("all", "news", {}, { request_id: "r" }),
    (result: object) => replying(result).cancel(ID),
  ];
  for (const call of calls) {
    const warning = newWarning();
    const result = { id: ID, warnings: [warning] };
    assert.deepEqual(await logOf(() => call(result).then(() => call(result))), [
      `Tidings warns of unknown_category at $.category: ${warning.message} (id ${ID})`,
    ]);
  }
});

test("The warning of a cancel by a key is logged without an id", async () => {
  const warning = newWarning();
  const client = replying({ cancelled: 0, refused: 0, left: 0, unknown: [], items: [], warnings: [warning] });
  assert.deepEqual(await logOf(() => client.cancelMany({ filter: { replace_key: "booking-17" } })), [
    `Tidings warns of unknown_category at $.category: ${warning.message}`,
  ]);
});

test("The warnings of dry runs, reads and tokens are not logged", async () => {
  const client = replying({ warnings: [newWarning()] });
  const lines = await logOf(async () => {
    await client.call("POST /v1/notifications/dry-run", { body: { to: ADA, template_id: "welcome" } });
    await client.readBroadcast(ID);
    await client.inboxToken(ADA);
  });
  assert.deepEqual(lines, []);
});

test("Changing messages hide no warning with another code", async () => {
  const warnings = [...Array.from({ length: 105 }, () => newWarning("frequent")), newWarning("rare")];
  const lines = await logOf(() => replying({ id: ID, warnings }).send(ADA, "welcome"));
  assert.deepEqual([lines.length, lines.at(-1)?.includes("rare")], [101, true]);
});

test("A batch logs one line for its rejected notifications, without addresses", async () => {
  const rejection = { code: "invalid_request", detail: ADA, errors: [{ field: "$.to", message: ADA }] };
  const items = [{ index: 0, id: ID }, { index: 1, problem: rejection }, { index: 2, problem: rejection }];
  const lines = await logOf(() => replying({ items }).sendMany(Array(3).fill({ to: ADA }), { template_id: "t" }));
  assert.match(
    lines.join("\n"),
    /^[^@\n]*2 of a batch's 3 notifications, first at index 1 \(invalid_request at \$\.to\)[^@\n]*$/,
  );
});

test("Adding an unknown user is logged, and removing one is not", async () => {
  const client = replying({ unknown: ["17"] });
  const lines = await logOf(async () => {
    await client.changeFollowers("issue:1", { add: [1], remove: [17] });
    await client.changeFollowers("issue:1", { add: [1, 17] });
    await client.call("POST /v1/audiences/{audience_id}/members", {
      path: { audience_id: "a" },
      body: { add: ["17"] },
    });
  });
  assert.match(lines.join("\n"), /^.*1 of 2 users to the followers.*\n.*1 of 1 users to the members.*$/);
});

test("`Unavailable` asks for a `request_id` only if another call could send a duplicate", async () => {
  const { client } = remote([lost], 0);
  for (const key of [undefined, "request_id", "dedupe_key", "replace_key"]) {
    const own = key ? { [key]: "receipt-17" } : {};
    const single = await client.send(ADA, "welcome", {}, own).catch((error) => error);
    const batch = await client.sendMany([{ to: ADA, request_id: "a" }, { to: ADA, ...own }]).catch((error) => error);
    for (const error of [single, batch]) {
      assert.ok(error instanceof Unavailable && error.cause instanceof TypeError);
      assert.deepEqual([error.code, error.message.includes("`request_id`")], ["no_answer", !key]);
    }
  }
  for (const [status, code] of [[503, "starting"], [429, "rate_limited"]] as const) {
    const { client } = remote([problem(status, code, { "retry-after": "3600" })]);
    const error = await client.send(ADA, "welcome").catch((error) => error);
    assert.deepEqual([error.status, error.retry_after, /request_id/.test(error.message)], [status, 3600, status > 500]);
  }
});

test("An API key in a browser is logged once, but not in a test runner's page", async () => {
  for (const [host, count] of [[undefined, 1], [process, 0]] as const) {
    const { client } = remote();
    Object.assign(globalThis, { document: {}, process: host });
    const logging = logOf(() => Promise.all([client.read(ID), client.read(ID)]));
    Object.assign(globalThis, { process });
    Reflect.deleteProperty(globalThis, "document");
    assert.equal((await logging).length, count);
  }
});

test("`choose` saves the recipient's own choice", async () => {
  const { client, asked } = remote();
  await client.choose(7, { sms: false });
  assert.deepEqual([asked[0]?.line, asked[0]?.body], ["PATCH /v1/users/7/preferences?by=recipient", { sms: false }]);
});
