// Finds the gateway and the API key in the same places as the `tidings` command.
import { Refused } from "./errors.js";

/** The settings of a client. The environment is read when a method is first called, so a build needs no key. */
export interface Settings {
  /** The address of the gateway. Without this property, it is TIDINGS_URL. */
  url?: string | undefined;
  /**
   * Without this property, it is TIDINGS_API_KEY. An empty value or `undefined` is refused.
   * Use it only on a server: in a browser, every visitor can read it.
   */
  apiKey?: string | undefined;
  /** Seconds for which calls are retried. The default is TIDINGS_PATIENCE, or 20. */
  patience?: number | undefined;
  /** Replaces the global `fetch`, for example to use a proxy. */
  fetch?: ((url: string, init: RequestInit) => Promise<Response>) | undefined;
}

export interface Target {
  url: string;
  apiKey: string;
  patience: number;
}

/** Edge runtimes have no `process`, or only its `env`. */
interface Host {
  env?: Record<string, string | undefined>;
  versions?: { node?: string };
  getBuiltinModule?(name: "fs"): { readFileSync(path: string, encoding: "utf8"): string };
}

const PATIENCE = 20;

/** The given settings, else those of the environment, else those of the `tidings up` in this folder. */
export function findTarget(given: Settings): Target {
  let url = own(given, "url") ?? variable("TIDINGS_URL")?.trim();
  let apiKey = own(given, "apiKey") ?? readSecret("TIDINGS_API_KEY")?.trim();
  if (!url || !apiKey) {
    const ready = readReady();
    url ||= ready.url;
    apiKey ||= ready.apiKey;
  }
  if (!/^https?:\/\/[^/@]+(\/|$)/.test(url) || !URL.canParse(url)) {
    const source = given.url ? "`url`" : "TIDINGS_URL";
    throw notConfigured(`${source} must be a URL without a password that begins with https:// or http://`);
  }
  if (!/^[ -~]+$/.test(apiKey)) {
    throw notConfigured(`${given.apiKey ? "`apiKey`" : "TIDINGS_API_KEY"} has characters that no API key has`);
  }
  const patience = Number(given.patience ?? (variable("TIDINGS_PATIENCE") || PATIENCE));
  if (!(patience >= 0 && patience < Infinity)) {
    throw notConfigured(`${given.patience == null ? "TIDINGS_PATIENCE" : "`patience`"} must be a number of seconds`);
  }
  if (apiKey.startsWith("tdg_") && isInBrowser()) {
    console.warn(
      "Every visitor of this page can read your API key for Tidings. Revoke the key, and call Tidings only from your " +
        "server. For the bell, your server gives the page an `inboxToken`",
    );
  }
  return { url: url.replace(/\/+$/, ""), apiKey, patience };
}

/** The value of a variable, or the content of the file that the variable with `_FILE` after its name names. */
export function readSecret(name: string): string | undefined {
  const value = variable(name);
  const path = variable(`${name}_FILE`);
  if (value || !path) return value;
  try {
    return readFile(path).trim();
  } catch (error) {
    throw notConfigured(`${name}_FILE cannot be read: ${error}`);
  }
}

export function notConfigured(detail: string): Refused {
  return new Refused({ code: "not_configured", detail });
}

/** A missing test key must not select the live key of the environment. */
function own(given: Settings, name: "url" | "apiKey"): string | undefined {
  if (!(name in given)) return undefined;
  const value = String(given[name] ?? "").trim();
  if (!value) throw notConfigured(`\`${name}\` has no value. To use the environment, leave it out`);
  return value;
}

function readReady(): { url: string; apiKey: string } {
  try {
    const ready = JSON.parse(readFile(`${variable("TIDINGS_HOME") || ".tidings"}/ready.json`));
    return { url: ready.services.gateway.url, apiKey: ready.api_key };
  } catch {
    throw notConfigured("Set TIDINGS_URL and TIDINGS_API_KEY, as `make up` prints them");
  }
}

function host(): Host | undefined {
  return (globalThis as { process?: Host }).process;
}

/** Test runners imitate a page inside Node.js. */
function isInBrowser(): boolean {
  return "document" in globalThis && !host()?.versions?.node;
}

function variable(name: string): string | undefined {
  try {
    return host()?.env?.[name];
  } catch {
    return undefined; // Deno without permission for this variable
  }
}

export function readFile(path: string): string {
  // An import would break bundles for edge runtimes.
  const files = host()?.getBuiltinModule?.("fs");
  if (!files) throw new Error("this runtime cannot read files");
  return files.readFileSync(path, "utf8");
}
