// The rule for addresses, with the test double. tests/journeys/test_whole_life.py runs the same tests with a gateway.
import assert from "node:assert/strict";
import process from "node:process";
import { test } from "node:test";
import { tidings } from "tidings-client";
import { fakeTidings } from "tidings-client/testing";

const EMAIL = { subject: "Receipt", text: "Thank you", category: "transactional" };
const MESSAGE = { channel: "inbox", content: { inbox: { title: "Hello" } }, category: "general" } as const;
const UNDECIDED = { code: "guest_at_address", status: 409 };

function withPerson(name: string, play: (ada: string, email: string, news: string) => Promise<void>): void {
  test(name, async () => {
    const fake = process.env.WITH_GATEWAY ? undefined : fakeTidings();
    const ada = crypto.randomUUID();
    const list = { path: { audience_id: `list-${ada}` }, body: { name: "News", category: "marketing" } };
    try {
      const news = await tidings.call("PUT /v1/audiences/{audience_id}", list);
      await play(ada, `${ada}@example.com`, news.id);
    } finally {
      fake?.restore();
    }
  });
}

withPerson("Only a confirmation merges the guest", async (ada, email, news) => {
  const { user_id } = await tidings.subscribe(news, email);
  const account = await tidings.putUser(ada, { email });
  assert.deepEqual([account.confirmed, account.merged_ids], [{ email: false }, undefined]);
  assert.equal((await tidings.subscribe(news, `Ada <${email.toUpperCase()}>`)).user_id, user_id);
  assert.deepEqual((await tidings.identify(ada, { email, confirmed: true })).merged_ids, [user_id]);
  assert.equal((await tidings.subscribe(news, email)).user_id, account.id);
});

withPerson("A merge confirms the address of a guest", async (ada, email, news) => {
  const { user_id } = await tidings.subscribe(news, email);
  await tidings.identify(ada, { email });
  assert.deepEqual((await tidings.merge(ada, { from: `${user_id}` })).user.confirmed, { email: true });
});

withPerson("putUser merges attributes", async (ada, email) => {
  await tidings.identify(ada, { name: "Ada", email, attributes: { tags: ["vip"], old: 1 } });
  const user = await tidings.putUser(ada, { attributes: { plan: "pro", old: null } });
  assert.deepEqual([user.name ?? null, user.email ?? null], [null, null]);
  assert.deepEqual(user.attributes, { tags: ["vip"], plan: "pro" });
});

withPerson("An erasure waits for the decision", async (external_id, email) => {
  await tidings.send(email, EMAIL);
  const decisions = [
    () => tidings.erase({ external_id, addresses: [] }),
    () => tidings.erase({ external_id, unsubscribe: true }),
    () => tidings.eraseUser(external_id, { include_paired: false }),
    () => tidings.eraseUser(external_id, { include_paired: true }),
  ];
  for (const decide of decisions) {
    await tidings.send({ external_id, email }, EMAIL);
    await assert.rejects(tidings.erase({ external_id }), UNDECIDED);
    await assert.rejects(tidings.eraseUser(external_id), UNDECIDED);
    await decide();
    assert.equal(await tidings.findUser(external_id), undefined);
  }
  assert.deepEqual((await tidings.erase({ addresses: [email] })).erased, []);
});

for (const confirmed of [false, true]) {
  withPerson(`A former address counts, with confirmed: ${confirmed}`, async (external_id, email) => {
    await tidings.identify(external_id, { email, confirmed });
    await tidings.identify(external_id, { email: `new-${email}`, confirmed: true });
    await tidings.send(email, EMAIL);
    if (!confirmed) await assert.rejects(tidings.erase({ external_id }), UNDECIDED);
    const { erased } = await tidings.erase({ external_id, addresses: confirmed ? undefined : email });
    assert.equal(erased.length, confirmed ? 1 : 2);
  });
}

withPerson("A former address subscribes as a guest", async (ada, email, news) => {
  const { id } = await tidings.identify(ada, { email, confirmed: true });
  await tidings.identify(ada, { email: `new-${email}`, confirmed: true });
  assert.notEqual((await tidings.subscribe(news, email)).user_id, id);
});

withPerson("Wrong requests are refused", async (ada, email, news) => {
  const { id } = await tidings.identify(ada, { email, confirmed: true });
  await assert.rejects(tidings.subscribe(news, { external_id: ada, email: `new-${email}`, name: "Eve" }), {
    code: "address_not_stored",
  });
  assert.notEqual((await tidings.findUser(ada))?.name, "Eve");
  for (const external_id of [email, id]) {
    await assert.rejects(tidings.erase({ external_id }), { code: "not_an_external_id" });
  }
  const nothing = { code: "invalid_request", message: /no address to confirm/ };
  await assert.rejects(tidings.identify(ada, { confirmed: true }), nothing);
  await assert.rejects(tidings.send({ external_id: ada, confirmed: true }, EMAIL), nothing);
  assert.equal((await tidings.findUser(ada))?.email, email);
});

withPerson("A missing id names no account", async (_, email, news) => {
  const to = { external_id: "undefined", email };
  const missing = { code: "invalid_request", message: /text of a missing value/ };
  await assert.rejects(tidings.identify("undefined", { email }), missing);
  await assert.rejects(tidings.send(to, EMAIL), missing);
  await assert.rejects(tidings.subscribe(news, to), missing);
  assert.equal(await tidings.findUser("undefined"), undefined);
});

withPerson("A shared address chooses no account", async (ada, email) => {
  await tidings.identify(ada, { email, confirmed: true });
  await tidings.identify(`other-${ada}`, { email });
  await tidings.send(email, MESSAGE);
  await tidings.identify(`other-${ada}`, { email, confirmed: true });
  await assert.rejects(tidings.send(email, MESSAGE), { code: "shared_address" });
  await tidings.send(email, EMAIL);
});
