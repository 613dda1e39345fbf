import assert from "node:assert/strict";
import process from "node:process";
import { test } from "node:test";
import { inspect } from "node:util";
import { Tidings } from "tidings-client";
import { KEY, problem, remote } from "./remote.ts";

const URL = "https://gateway.test";

/** Make a call in a runtime with this `process`. The client is created before. Returns the credentials. */
async function callWith(host: object | undefined, settings = {}): Promise<string | null | undefined> {
  const { fetch, asked } = remote();
  const client = new Tidings({ fetch, ...settings });
  Object.assign(globalThis, { process: host });
  try {
    await client.send("ada@example.com", "welcome");
  } finally {
    Object.assign(globalThis, { process });
  }
  assert.doesNotMatch(inspect(client, { depth: 9 }), /tdg_/);
  return asked[0]?.headers.get("authorization");
}

test("The environment is read with the first call", async () => {
  assert.equal(await callWith({ env: { TIDINGS_URL: URL, TIDINGS_API_KEY: KEY } }), `Bearer ${KEY}`);
});

test("A runtime without `process` needs only the settings", async () => {
  assert.equal(await callWith(undefined, { url: URL, apiKey: KEY }), `Bearer ${KEY}`);
  await assert.rejects(callWith(undefined), { code: "not_configured", message: /TIDINGS_URL/ });
});

test("The key can be in a file", async () => {
  const getBuiltinModule = () => ({ readFileSync: (path: string) => `${KEY}${path}\n` });
  const env = { TIDINGS_URL: URL, TIDINGS_API_KEY_FILE: "/key" };
  assert.equal(await callWith({ env, getBuiltinModule }), `Bearer ${KEY}/key`);
});

test("A wrong setting is named", async () => {
  const wrong = [
    ["TIDINGS_URL", "localhost:8000"],
    ["TIDINGS_URL", "https://ada:secret@gateway.test"],
    ["TIDINGS_API_KEY", "tdg_live_…"],
    ["TIDINGS_PATIENCE", "5s"],
  ] as const;
  for (const [name, value] of wrong) {
    const env = { TIDINGS_URL: URL, TIDINGS_API_KEY: KEY, [name]: value };
    await assert.rejects(callWith({ env }), { code: "not_configured", message: new RegExp(name) });
  }
});

test("A wrong argument is named, and the environment does not replace it", async () => {
  const env = { TIDINGS_URL: URL, TIDINGS_API_KEY: KEY };
  for (const name of ["url", "apiKey"]) {
    for (const value of ["", undefined, "…"]) {
      await assert.rejects(callWith({ env }, { [name]: value }), { code: "not_configured", message: new RegExp(name) });
    }
  }
  assert.equal(await callWith({ env }, { url: `${URL}\n`, apiKey: "tdg_test_1\n" }), "Bearer tdg_test_1");
});

test("A URL that ends with /v1 gets a hint", async () => {
  const { fetch } = remote([problem(404, "not_found")]);
  await assert.rejects(new Tidings({ url: `${URL}/v1/`, apiKey: KEY, fetch }).find(), { message: /Remove \/v1/ });
});

test("A key as the constructor's argument is refused, and not shown", () => {
  assert.throws(
    () => new Tidings(KEY as never),
    (error: Error) => error.message.includes("new Tidings({ url, apiKey })") && !inspect(error).includes(KEY),
  );
});
