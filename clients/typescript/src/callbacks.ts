// Verifies that Tidings signed a callback, as Standard Webhooks specifies it.
import { notConfigured, readSecret } from "./configuration.js";
import { Refused } from "./errors.js";
import type { Schemas } from "./operations.js";

const TOLERANCE_SECONDS = 300;

interface EventOf<Topic extends string, Data> {
  /** An event that arrives twice has the same id both times. */
  id: string;
  type: Extract<Schemas["EventType"], `${Topic}.${string}`>;
  timestamp: string;
  data: Data;
}

/** A chat message for a destination with the provider `webhook`. Verify it with the destination's secret. */
interface ChatEvent {
  id: string;
  type: "chat.message";
  timestamp: string;
  data: {
    notification_id: string;
    user_id: string;
    external_id: string | null;
    destination_id: string;
    title: string;
    body: string;
    link: string | null;
    actions: { title: string; link: string }[];
    fields?: { name: string; value: string }[];
  };
}

/** The event in a callback. Check its `type` to get the type of its `data`. */
export type CallbackEvent =
  | EventOf<"notification", Schemas["NotificationNews"]>
  | EventOf<"broadcast", Schemas["BroadcastNews"]>
  | EventOf<"reply", Schemas["Reply"]>
  | EventOf<"callback_endpoint", Schemas["EndpointNews"]>
  | EventOf<"destination", Schemas["DestinationNews"]>
  | ChatEvent;

/** A callback in a framework without `Request`, such as Express. The `body` must be the raw one. */
export interface RawCallback {
  body: string | Uint8Array | ArrayBuffer;
  headers: { get(name: string): string | null } | Record<string, string | string[] | undefined>;
}

/**
 * The event in a callback. The endpoint's `secret` is TIDINGS_CALLBACK_SECRET unless given.
 * In Express, give the request of a route with `express.raw()` for all types.
 *
 * @throws {Refused} `invalid_signature`: it is not from Tidings, or too old. Respond with 401.
 */
export async function verifyCallback(request: Request | RawCallback, secret?: string): Promise<CallbackEvent> {
  const key = await importKey(secret || readSecret("TIDINGS_CALLBACK_SECRET"));
  const body = await readBody(request);
  const id = header(request, "webhook-id");
  const timestamp = header(request, "webhook-timestamp");
  const signed = await new Blob([`${id}.${timestamp}.`, body]).arrayBuffer();
  // There are two signatures for a day after the secret was replaced.
  const signatures = [...header(request, "webhook-signature").matchAll(/(?:^| )v1,([A-Za-z0-9+/]{43}=)/g)].slice(0, 5);
  const checks = signatures.map(([, one = ""]) => crypto.subtle.verify("HMAC", key, fromBase64(one), signed));
  if (!(await Promise.all(checks)).includes(true)) {
    throw notGenuine("Tidings did not sign this with the endpoint's secret");
  }
  if (!(Math.abs(Date.now() / 1000 - Number(timestamp)) <= TOLERANCE_SECONDS)) {
    throw notGenuine("It was signed more than five minutes ago, or this clock is wrong");
  }
  return { ...JSON.parse(await body.text()), id };
}

async function importKey(secret: string | undefined): Promise<CryptoKey> {
  if (!secret) throw notConfigured("Set TIDINGS_CALLBACK_SECRET to the secret of the callback endpoint");
  try {
    const bytes = fromBase64(secret.replace(/^whsec_/, ""));
    return await crypto.subtle.importKey("raw", bytes, { name: "HMAC", hash: "SHA-256" }, false, ["verify"]);
  } catch {
    throw notConfigured("The callback endpoint's secret must be `whsec_` and base64");
  }
}

async function readBody(request: Request | RawCallback): Promise<Blob> {
  if ("arrayBuffer" in request) return new Blob([await request.arrayBuffer()]);
  const { body } = request;
  if (typeof body === "string" || typeof body?.byteLength === "number") return new Blob([body as BlobPart]);
  throw notConfigured(
    'The signature needs the raw body, not parsed JSON. In Express, use express.raw({ type: "*/*" })',
  );
}

function header({ headers }: Pick<RawCallback, "headers">, name: string): string {
  if (typeof headers.get === "function") return headers.get(name) ?? "";
  return String(Object.entries(headers).find(([given]) => given.toLowerCase() === name)?.[1] ?? "");
}

function fromBase64(text: string): Uint8Array<ArrayBuffer> {
  return Uint8Array.from(atob(text), (letter) => letter.charCodeAt(0));
}

function notGenuine(detail: string): Refused {
  return new Refused({ code: "invalid_signature", detail });
}
