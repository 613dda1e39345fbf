/** Sends notifications through Tidings: `await tidings.send("ada@example.com", "welcome", { name: "Ada" })`. */
export { type CallbackEvent, type RawCallback, verifyCallback } from "./callbacks.js";
export {
  type Accepted,
  type Batch,
  type Broadcast,
  type Choices,
  type Notification,
  type Preferences,
  type Subscription,
  Tidings,
  tidings,
  type User,
  type Withdrawal,
} from "./client.js";
export type { Settings } from "./configuration.js";
export { type Fault, type Problem, Refused, TidingsError, Unavailable } from "./errors.js";
export type {
  BatchItem,
  BroadcastOptions,
  Message,
  Options,
  Recipients,
  To,
  UserName,
  Variables,
} from "./notifications.js";
export type { Body, Input, Operation, Query, Result, Schemas } from "./operations.js";
export { type NewNotification, outboxRequest } from "./outbox.js";
export type { components, operations, paths } from "./schema.js";
export type { Erasure, SubscriptionOptions, UserChanges } from "./users.js";
export type { Time } from "./values.js";
