/** One error in a request. `field` is a JSONPath such as `$.variables.name`. */
export interface Fault {
  field: string;
  message: string;
}

/** The reason why a call failed. `status` is the HTTP status, or 0 without a response. */
export interface Problem {
  code: string;
  detail: string;
  status?: number;
  errors?: Fault[];
  correlation_id?: string | null;
}

/** A call failed. It is either `Refused` or `Unavailable`. */
export class TidingsError extends Error {
  /** Stable, and meant for programs. */
  readonly code: string;
  readonly status: number;
  readonly errors: Fault[];
  /** Finds the request in the gateway's logs. */
  readonly correlation_id: string | undefined;

  static {
    shareWithCopies(this, "TidingsError");
  }

  constructor(readonly problem: Problem, options?: { cause?: unknown }) {
    super(`${problem.detail} (${problem.code})`, options);
    this.code = problem.code;
    this.status = problem.status ?? 0;
    this.errors = problem.errors ?? [];
    this.correlation_id = problem.correlation_id ?? undefined;
  }
}

/** The same call would be rejected again. */
export class Refused extends TidingsError {
  override readonly name = "Refused";

  static {
    shareWithCopies(this, "Refused");
  }
}

/**
 * There was no response in time, or the gateway cannot handle the call now. It may have been carried out.
 * With your own `request_id`, it is safe to send a notification again.
 */
export class Unavailable extends TidingsError {
  override readonly name = "Unavailable";
  /** Seconds to wait, if the gateway asks for it. */
  readonly retry_after: number | undefined;

  static {
    shareWithCopies(this, "Unavailable");
  }

  constructor(problem: Problem, options?: { retry_after?: number | undefined; cause?: unknown }) {
    super(problem, options);
    this.retry_after = options?.retry_after;
  }
}

export function invalid(detail: string): Refused {
  return new Refused({ code: "invalid_request", detail });
}

/** Let `instanceof` also recognise the errors of another copy of this package, such as the one for `require`. */
function shareWithCopies(kind: { prototype: object }, name: string): void {
  const mark = Symbol.for(`tidings-client.${name}`);
  Object.defineProperty(kind.prototype, mark, { value: true });
  Object.defineProperty(kind, Symbol.hasInstance, {
    value(this: unknown, error: unknown): boolean {
      return this === kind ? mark in Object(error) : Function.prototype[Symbol.hasInstance].call(this, error);
    },
  });
}

/** An error about one field, as the gateway would report it. */
export function invalidField(field: string, message: string, code = "invalid_request"): Refused {
  return new Refused({ code, status: 422, detail: `${field}: ${message}`, errors: [{ field, message }] });
}

/** The gateway's error for content without a category, for code that does not call the gateway. */
export function missingCategory(): Refused {
  const message = "Name a `category`, which decides whether users can turn this off. They always get `security` " +
    "(password resets, sign-in codes) and `transactional` (receipts, orders). They can turn off `general` " +
    "(comments, reminders) and `marketing` (newsletters, offers). You can also name a category of your own";
  return invalidField("$.category", message, "missing_category");
}
