/*
 * Subscribes a browser to Web Push. An ES module, without dependencies:
 *
 *     import { subscribe } from "https://push.example.com/webpush/subscribe.js";
 *
 * Every failure is a SubscribeError with one of these values of `code`:
 *
 *     unsupported           no Web Push: an old browser, no HTTPS, or on iOS a site that is not installed
 *     denied                the user refused permanently; only the browser's settings can change this
 *     dismissed             the user did not decide; ask again another time
 *     public_key_failed     the public key could not be fetched, or is invalid
 *     worker_failed         the service worker could not be loaded or did not start
 *     push_service_failed   the browser's push service rejected the subscription
 */

const KEY_BYTES = 65; // an uncompressed point of the curve P-256 (RFC 8292, section 3.2)

export class SubscribeError extends Error {
  constructor(code, message, cause) {
    super(message, { cause });
    this.name = "SubscribeError";
    this.code = code;
  }
}

/** Whether this browser supports Web Push on this page. */
export function supported() {
  return "serviceWorker" in navigator && "PushManager" in window && "Notification" in window;
}

/**
 * Ask for permission, unless the user has already given it, and subscribe. Returns the PushSubscription.
 *
 * The first time, call it after a click, because browsers only ask for permission then. Afterwards, call it
 * on every visit (`Notification.permission === "granted"`), to replace a subscription that was lost or made
 * with another key.
 *
 * @param {object} options
 * @param {string} options.publicKeyUrl      the URL of the public key: `…/webpush/public-key`
 * @param {string} options.serviceWorkerUrl  the worker, on the site's own origin
 * @param {(subscription: object, replaced: string | null) => Promise<void>} options.register
 *     sends the subscription, as JSON, to the site's own backend; `replaced` is the endpoint of the previous
 *     one, if there was one. You can ignore `replaced`, because Tidings removes that device with its next
 *     push notification. This is called on every visit. Its errors are passed on.
 */
export async function subscribe({ publicKeyUrl, serviceWorkerUrl, register }) {
  if (!supported()) throw new SubscribeError("unsupported", "This browser takes no pushes on this page");
  // Do this first, because browsers only ask for permission shortly after a click.
  await allow();
  const [registration, key] = await Promise.all([start(serviceWorkerUrl), fetchKey(publicKeyUrl)]);
  const present = await registration.pushManager.getSubscription();
  const isKept = present !== null && sameBytes(present.options.applicationServerKey, key);
  if (present !== null && !isKept) await present.unsubscribe();
  const subscription = isKept ? present : await subscribeWith(registration, key);
  const replaced = present !== null && !isKept ? present.endpoint : null;
  await register(subscription.toJSON(), replaced);
  return subscription;
}

/**
 * End the subscription, for example at sign-out. Returns its endpoint, or null if there was none.
 *
 * @param {object} options
 * @param {string} options.serviceWorkerUrl  as for `subscribe`
 * @param {(endpoint: string) => Promise<void>} [options.unregister]
 *     informs the site's own backend. Without this, Tidings removes the device after the next push.
 */
export async function unsubscribe({ serviceWorkerUrl, unregister = async () => {} }) {
  const registration = supported() && (await navigator.serviceWorker.getRegistration(serviceWorkerUrl));
  const subscription = registration && (await registration.pushManager.getSubscription());
  if (!subscription) return null;
  await subscription.unsubscribe();
  await unregister(subscription.endpoint);
  return subscription.endpoint;
}

async function allow() {
  const permission = await Notification.requestPermission();
  if (permission === "denied") throw new SubscribeError("denied", "Notifications are blocked for this site");
  if (permission !== "granted") throw new SubscribeError("dismissed", "The question was left unanswered");
}

async function start(url) {
  try {
    const registration = await navigator.serviceWorker.register(url);
    await active(registration);
    return registration;
  } catch (error) {
    throw new SubscribeError("worker_failed", `The service worker ${url} did not start: ${error}`, error);
  }
}

/** `navigator.serviceWorker.ready` would never resolve if the page is outside the worker's scope. */
function active(registration) {
  if (registration.active) return Promise.resolve();
  const worker = registration.installing ?? registration.waiting;
  return new Promise((resolve, reject) => {
    const look = () => {
      if (worker.state === "activated") resolve();
      if (worker.state === "redundant") reject(new Error("its installation failed"));
    };
    worker.addEventListener("statechange", look);
    look();
  });
}

async function fetchKey(url) {
  try {
    const answer = await fetch(url);
    if (!answer.ok) throw new Error(`HTTP ${answer.status}`);
    const base64 = (await answer.text()).trim().replaceAll("-", "+").replaceAll("_", "/");
    const key = Uint8Array.from(atob(base64), (character) => character.charCodeAt(0));
    if (key.length !== KEY_BYTES) throw new Error(`it has ${key.length} bytes in place of ${KEY_BYTES}`);
    return key;
  } catch (error) {
    throw new SubscribeError("public_key_failed", `No public key from ${url}: ${error}`, error);
  }
}

async function subscribeWith(registration, applicationServerKey) {
  try {
    return await registration.pushManager.subscribe({ userVisibleOnly: true, applicationServerKey });
  } catch (error) {
    throw new SubscribeError("push_service_failed", `The browser did not subscribe: ${error}`, error);
  }
}

function sameBytes(buffer, bytes) {
  const others = new Uint8Array(buffer ?? []);
  return others.length === bytes.length && others.every((byte, index) => byte === bytes[index]);
}
