// A program without types that uses the npm package. It reads a call from each line, and writes the result.
import { Buffer } from "node:buffer";
import process from "node:process";
import { createInterface } from "node:readline";
import { Refused, tidings } from "tidings-client";
import { fakeTidings } from "tidings-client/testing";

const VALUES = {
  undefined: () => undefined,
  bigint: BigInt,
  bytes: (text) => Buffer.from(text),
  decimal: (text) => ({ toJSON: () => text }), // as that of Prisma
};

function restored(value) {
  if (value === null || typeof value !== "object") return value;
  if (Array.isArray(value)) return value.map(restored);
  if (value.$) return VALUES[value.$](value.text);
  return Object.fromEntries(Object.entries(value).map(([name, one]) => [name, restored(one)]));
}

async function send({ items, defaults, operation, body }) {
  if (operation) return await tidings.call(operation, { body });
  if (defaults) return await tidings.sendMany(items, defaults);
  const { to, template_id, variables, ...options } = items[0];
  const what = template_id ? [template_id, variables, options] : [options];
  return await (to?.followers ? tidings.sendToFollowers(options.topic, ...what) : tidings.send(to, ...what));
}

const fake = process.argv[2] === "double" ? fakeTidings() : undefined;
for await (const line of createInterface({ input: process.stdin })) {
  const before = fake?.sent.length;
  try {
    await send(restored(JSON.parse(line)));
    console.log(JSON.stringify({ sent: fake?.sent.slice(before) }));
  } catch (error) {
    if (!(error instanceof Refused)) throw error;
    console.log(JSON.stringify({ refused: error.message }));
  }
}
