// Code that must compile, and code that must not. It never runs.
import { type NewNotification, tidings, verifyCallback } from "tidings-client";

const ADA = "ada@example.com";

(await tidings.send(ADA, "welcome", { name: "Ada" })).id satisfies string;
(await tidings.call("POST /v1/notifications", { body: { to: ADA, template_id: "welcome" } })).id satisfies string;
(await tidings.call("GET /v1/categories")).categories[0]?.name satisfies string | undefined;
(await tidings.call("GET /v1/events")) satisfies Response;
(await tidings.call("DELETE /v1/categories/{category_id}", { path: { category_id: "news" } })) satisfies undefined;
(await tidings.call("POST /v1/users/import", { body: new Blob([], { type: "text/csv" }) })) satisfies Response;

interface Order {
  total: number;
}
declare const order: Order;
await tidings.send({ external_id: 17, attributes: order }, "welcome", order, { signal: AbortSignal.timeout(1) });
await tidings.putUser(17, { attributes: order });
await tidings.cancelMany({ filter: { since: new Date() } });
await tidings.send({ followers: true }, { subject: "Hi", text: "Hi" }, { topic: "issue:17", category: "general" });
await tidings.sendToFollowers("issue:17", { category: "general", subject: "Hi", text: "Hi" });
await tidings.sendBroadcast("all", { subject: "Hi", text: "Hi", request_id: "r" });
await tidings.sendMany([{ to: 17n, email: null }], { template_id: "welcome", all_or_nothing: true });
await tidings.sendBroadcast("all", "news", {}, { request_id: "r", send_at: new Date(), sender: "shop" });
await tidings.addDestination(17, { provider: "acme.chat", address: "https://chat.example/hook" });
"google_chat" satisfies Extract<Parameters<typeof tidings.addDestination>[1]["provider"], "google_chat">;

declare const instant: { readonly epochNanoseconds: bigint };
await tidings.send(ADA, "welcome", {}, { send_at: instant, expires_at: instant, written_at: instant });
await tidings.sendBroadcast("all", "news", {}, { request_id: "r", send_at: instant });
await tidings.find({ since: instant });
await tidings.addDevice(17, { provider: "fcm", token: "t", written_at: instant });
await tidings.send(ADA, "welcome", order);
await tidings.send(ADA, "welcome", {} as Record<string, unknown>, undefined);
await tidings.send(ADA, "welcome", {} as Record<string, string>);
await tidings.send(ADA, "offer", { expires_at: new Date() }, {});

// @ts-expect-error: options among the variables
await tidings.send(ADA, "welcome", { request_id: "r" });
// @ts-expect-error: options among the variables
await tidings.sendToFollowers("issue:17", "welcome", { name: "Ada", send_at: new Date() });
// @ts-expect-error: no `request_id`
await tidings.sendBroadcast("all", { subject: "Hi", text: "Hi" });
// @ts-expect-error: no recipient
await tidings.send(undefined, "welcome");
// @ts-expect-error: no recipient
await tidings.call("POST /v1/notifications", { body: { template_id: "welcome" } });
// @ts-expect-error: no content
({ to: ADA }) satisfies NewNotification;
// @ts-expect-error: no content
await tidings.send(ADA, { category: "general", subject: "Hello" });
// @ts-expect-error: no category
await tidings.send(ADA, { subject: "Hi", text: "Hi" });
// @ts-expect-error: no category
await tidings.sendToFollowers("issue:17", { subject: "Hi", text: "Hi" }, { actor: 17 });
// @ts-expect-error: an unknown option
await tidings.send(ADA, "welcome", {}, { sendAt: new Date() });
// @ts-expect-error: an unknown channel
await tidings.send(ADA, "welcome", {}, { channel: "fax" });
// @ts-expect-error: an unknown operation
await tidings.call("PUT /v1/notifications");
// @ts-expect-error: no path
await tidings.call("GET /v1/users/{user_id}");
// @ts-expect-error: no body
await tidings.call("PUT /v1/categories/{category_id}", { path: { category_id: "news" } });
// @ts-expect-error: an unknown filter
await tidings.call("GET /v1/users", { query: { colour: "red" } });

const event = await verifyCallback(new Request("https://shop.test"));
if (event.type === "notification.bounced") event.data.request_id satisfies string;
if (event.type === "broadcast.finished") event.data.progress.sent satisfies number;
// @ts-expect-error: only some events have it
event.data.request_id;
