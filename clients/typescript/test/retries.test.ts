import assert from "node:assert/strict";
import { test } from "node:test";
import { Refused, Tidings, Unavailable } from "tidings-client";
import { accepted, ID, KEY, lost, problem, remote, type Reply } from "./remote.ts";

const send = (client: Tidings) => client.send("ada@example.com", "welcome");

/** Let pauses end immediately, and record them. A timeout, which is ten seconds here, never ends. */
async function pausesOf(action: () => Promise<unknown>): Promise<number[]> {
  const pauses: number[] = [];
  const real = setTimeout;
  const recording = (run: () => void, milliseconds: number) => {
    if (milliseconds < 10_000) pauses.push(milliseconds);
    return real(run, milliseconds < 10_000 ? 0 : 600_000);
  };
  Object.assign(globalThis, { setTimeout: recording });
  try {
    await action();
  } finally {
    Object.assign(globalThis, { setTimeout: real });
  }
  return pauses;
}

test("Temporary failures are retried with the same key, and the next call has a new one", async () => {
  const failures = [lost, problem(503, "starting"), problem(429, "rate_limited"), problem(408, "too_slow")];
  const page = () => new Response("<h1>Log in</h1>");
  const { client, asked } = remote([...failures, problem(409, "idempotency_in_progress"), page, accepted]);
  const pauses = await pausesOf(async () => assert.equal((await send(client)).id, ID));
  assert.ok(pauses[0]! <= 100 && pauses[5]! >= 1000 && pauses[5]! <= 2000, `${pauses}`);
  await send(client);
  assert.deepEqual(asked.map((one) => one.key === asked[0]?.key), [...Array(7).fill(true), false]);
});

test("Retry-After sets the pause, and fails the call if it is too long", async () => {
  const { client, asked } = remote(["7", "3600"].map((wait) => problem(429, "rate_limited", { "retry-after": wait })));
  const pauses = await pausesOf(() => assert.rejects(send(client), { name: "Unavailable", retry_after: 3600 }));
  assert.deepEqual([pauses, asked.length], [[7000], 2]);
});

test("A rejection is not retried, and names the fields", async () => {
  const { client, asked } = remote([problem(422, "unknown_user")]);
  const error = await send(client).catch((error) => error);
  assert.ok(error instanceof Refused);
  assert.deepEqual([error.code, error.status, error.errors[0]?.field, error.correlation_id, asked.length], [
    "unknown_user",
    422,
    "$.to",
    "c1",
    1,
  ]);
});

test("After a call has given up, others fail immediately until the gateway responds", async () => {
  const down = problem(503, "starting");
  const longer = problem(503, "starting", { "retry-after": "3600" });
  const { client, asked } = remote([longer, down, accepted, down, accepted]);
  await assert.rejects(send(client), Unavailable);
  await assert.rejects(send(client), Unavailable);
  assert.equal(asked.length, 2);
  await send(client);
  await send(client);
});

test("A file server that is down does not use up the patience of other calls", async () => {
  const noFile = problem(503, "attachment_unavailable", { "retry-after": "3600" });
  const { client } = remote([noFile, problem(503, "starting"), accepted]);
  await assert.rejects(send(client), { code: "attachment_unavailable" });
  await send(client);
});

test("A gateway that never responds does not hold up a call", async () => {
  const silent: Reply = ({ signal }) => new Promise((_, reject) => signal!.onabort = () => reject(signal!.reason));
  await assert.rejects(send(remote([silent], 0).client), { code: "no_answer", message: /timeout/ });
});

test("Redirects are not followed, and web pages are recognised", async () => {
  const moved: Reply = ({ redirect }) => new Response(null, { status: 301, headers: { location: `/${redirect}` } });
  const page = () => new Response("<h1>", { status: 404, headers: { "content-type": "text/html" } });
  const { client } = remote([moved, page]);
  await assert.rejects(send(client), { code: "redirected", message: /\/manual/ });
  await assert.rejects(send(client), { name: "Refused", message: /A web page responded/ });
});

test("A response without an id is not an acceptance", async () => {
  await assert.rejects(send(remote([() => Response.json({})], 0).client), { code: "unreadable_answer" });
});

test("A signal ends a request or a pause, and is not sent", async () => {
  const silent: Reply = ({ signal }) => new Promise((_, reject) => signal!.onabort = () => reject(signal!.reason));
  for (const reply of [silent, problem(429, "rate_limited", { "retry-after": "500" })]) {
    const { client, asked } = remote([reply]);
    const controller = new AbortController();
    setTimeout(() => controller.abort());
    await assert.rejects(client.send(ID, "t", undefined, { signal: controller.signal }), { name: "AbortError" });
    assert.deepEqual(asked.map((one) => one.body), [{ user_id: ID, template_id: "t" }]);
  }
});

test("Only the retries of a request with a `replace_key` have `written_at`", async () => {
  for (const replace_key of ["table-17", undefined]) {
    const { client, asked } = remote([lost, accepted]);
    await pausesOf(() => client.send("ada@example.com", "reminder", {}, { replace_key }));
    assert.deepEqual(asked.map(({ body }) => "written_at" in Object(body)), [false, !!replace_key]);
  }
});

test("A conflict that only the caller can resolve is not retried", async () => {
  for (const code of ["address_changed", "duplicate_schedule", "duplicate_broadcast"]) {
    const { client, asked } = remote([problem(409, code), accepted]);
    await assert.rejects(client.sendBroadcast("all", "news", {}, { request_id: "r" }), { name: "Refused", code });
    assert.equal(asked.length, 1);
  }
});

test("The default patience outlasts a restart of ten seconds", async () => {
  const aborting = new AbortController();
  const { fetch } = remote([(init) => {
    setTimeout(() => aborting.abort(new Error("still waiting")));
    return problem(503, "starting", { "retry-after": "10" })(init);
  }]);
  const client = new Tidings({ url: "https://gateway.test", apiKey: KEY, fetch });
  await assert.rejects(client.send("ada@example.com", "t", {}, { signal: aborting.signal }), /still waiting/);
});

test("A request with attachments outlasts the timeout of a later one without", async () => {
  const downloaded = Promise.withResolvers<void>();
  const slow: Reply = (init) =>
    new Promise((resolve, reject) => {
      init.signal!.onabort = () => reject(init.signal!.reason);
      downloaded.promise.then(() => resolve(accepted(init)));
    });
  const { client } = remote([slow], 0);
  const attachments = [{ filename: "a.pdf", url: "https://files.test/a.pdf" }];
  const withFile = client.send("ada@example.com", "receipt", {}, { email: { attachments } });
  await assert.rejects(send(client), { code: "no_answer" });
  downloaded.resolve();
  assert.equal((await withFile).id, ID);
});
