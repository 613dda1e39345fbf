// Makes calls over HTTP, and turns the responses into values and errors.
import { findTarget, type Settings, type Target } from "./configuration.js";
import { type Problem, Refused, Unavailable } from "./errors.js";
import { Attempts, Outage, sleep } from "./retries.js";
import { logBody, logHeader } from "./warnings.js";

/** A request, which is the same in all attempts, apart from `written_at`. */
export interface Call {
  method: string;
  path: string;
  /** Empty, or with its `?`. */
  query: string;
  headers: Record<string, string>;
  /** JSON as text, or a file. */
  body: string | Blob | undefined;
  /** Whether a response that is not JSON is a result, such as an event stream. */
  anyResponse: boolean;
  signal: AbortSignal | undefined;
}

/** Carries out calls. The test double is the other one. */
export interface Gateway {
  ask(call: Call): Promise<unknown>;
}

/** Holds the test double. It is global, because test runners load a module more than once. */
export const replaced = globalThis as { __tidingsFake?: Gateway | undefined };

/** The field without which a response does not prove that notifications were accepted. */
const PROOF: Record<string, string> = { "POST /v1/notifications": "id", "POST /v1/notifications/batch": "items" };

export class HttpGateway implements Gateway {
  // Private, so that logging a client does not show its key.
  readonly #settings: Settings;
  #target: Target | undefined;
  #outage: Outage | undefined;

  constructor(settings: Settings) {
    this.#settings = settings;
  }

  async ask(call: Call): Promise<unknown> {
    const target = (this.#target ??= findTarget(this.#settings));
    const outage = (this.#outage ??= new Outage(target.patience));
    const attempts = new Attempts(outage);
    const began = new Date();
    while (true) {
      call.signal?.throwIfAborted();
      try {
        const result = await this.#attempt(target, call, attempts.seconds() + extraSeconds(call));
        outage.end();
        return result;
      } catch (error) {
        call.signal?.throwIfAborted();
        if (!(error instanceof Unavailable)) throw error;
        await sleep(attempts.pauseAfter(error), call.signal);
        call = withWrittenAt(call, began);
      }
    }
  }

  async #attempt(target: Target, call: Call, seconds: number): Promise<unknown> {
    const send = this.#settings.fetch ?? fetch;
    const timeout = new AbortController();
    const timer = setTimeout(() => timeout.abort(new Error(`timeout after ${seconds.toFixed(1)} s`)), seconds * 1000);
    let response: Response;
    let text: string;
    try {
      response = await send(target.url + call.path + call.query, {
        method: call.method,
        headers: { authorization: `Bearer ${target.apiKey}`, ...call.headers },
        body: call.body ?? null,
        // Following a redirect can turn a POST into a GET, whose success would look like an accepted request.
        redirect: "manual",
        signal: call.signal ? AbortSignal.any([call.signal, timeout.signal]) : timeout.signal,
      });
      if (call.anyResponse && isOtherContent(response)) return response;
      text = await response.text();
    } catch (cause) {
      const reason = (cause as Error | undefined)?.cause ?? cause; // Node.js itself only says "fetch failed"
      throw new Unavailable({ code: "no_answer", detail: `The gateway is not responding: ${reason}` }, { cause });
    } finally {
      clearTimeout(timer);
    }
    logHeader(parse(response.headers.get("tidings-warning") ?? "[]"));
    const result = read(target, call, response, text);
    logBody(`${call.method} ${call.path}${call.query}`, result);
    return result;
  }
}

/**
 * The call with the time of each `replace_key`, so that a late retry undoes no newer request. The first attempt has no
 * time, because it must win even if this machine's clock is behind.
 */
function withWrittenAt(call: Call, at: Date): Call {
  const isSending = `${call.method} ${call.path}` in PROOF;
  if (!isSending || typeof call.body !== "string" || !call.body.includes('"replace_key"')) return call;
  const body = Object(parse(call.body));
  for (const one of [body.notifications ?? body].flat().map(Object)) {
    const { replace_key, written_at } = { ...body.defaults, ...one };
    if (replace_key && !written_at) one.written_at = at;
  }
  return { ...call, body: JSON.stringify(body) };
}

/**
 * Extra time for a large request, such as a batch with attachments, on a slow connection. An import needs more, because
 * the gateway checks the whole file before it responds. It may also download attachments for 20 s.
 */
function extraSeconds({ body = "" }: Call): number {
  if (typeof body !== "string") return 60 + body.size / 25_000;
  return body.length / 250_000 + (body.includes('"attachments":') ? 20 : 0);
}

function isOtherContent(response: Response): boolean {
  return response.ok && !/[/+]json|html|^$/.test(response.headers.get("content-type") ?? "");
}

function read(target: Target, call: Call, response: Response, text: string): unknown {
  const body = parse(text);
  if (response.ok) {
    const proof = /[?&]dry_run=true/.test(call.query) ? undefined : PROOF[`${call.method} ${call.path}`];
    if (proof ? body && proof in body : body || response.status === 204) return body;
    const detail = "The response is not from a gateway of Tidings. Check the URL";
    throw new Unavailable({ code: "unreadable_answer", detail });
  }
  const problem = isProblem(body) ? body : describe(response, text);
  const { status } = response;
  if (status === 404 && target.url.endsWith("/v1")) problem.detail += ". Remove /v1 from the end of the gateway's URL";
  // The only 409 that passes: an earlier attempt is still running.
  if (status >= 500 || status === 408 || status === 429 || problem.code === "idempotency_in_progress") {
    const wait = response.headers.get("retry-after") ?? "";
    throw new Unavailable({ ...problem, status }, { retry_after: /^\d+$/.test(wait) ? Number(wait) : undefined });
  }
  throw new Refused({ ...problem, status });
}

function parse(text: string): object | undefined {
  try {
    const value: unknown = JSON.parse(text);
    return typeof value === "object" && value !== null ? value : undefined;
  } catch {
    return undefined;
  }
}

function isProblem(body: Partial<Problem> | undefined): body is Problem {
  return typeof body?.code === "string" && typeof body.detail === "string";
}

function describe({ status, headers }: Response, text: string): Problem {
  if (status < 400) return { code: "redirected", detail: `The gateway is at another URL: ${headers.get("location")}` };
  const detail = headers.get("content-type")?.includes("html")
    ? `A web page responded instead of the gateway, with HTTP ${status}. Check the URL, and the proxy if there is one`
    : `HTTP ${status}: ${text.slice(0, 200)}`;
  return { code: "unknown", detail };
}
