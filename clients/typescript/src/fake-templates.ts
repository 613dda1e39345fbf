// The test double's checks of templates, by the file that `tidings templates` keeps in their folder.
import { notConfigured, readFile } from "./configuration.js";
import { type Fault, Refused } from "./errors.js";
import type { Json } from "./values.js";

/** The content of `test-double.json`. */
export type TemplatesFile = Record<
  string,
  { default_channels: string[]; variables: Record<string, string[]>; required_by_schema: string[] }
>;

const FILE = "test-double.json";

/** The templates of a folder, and the variables that each of them needs. */
export class FakeTemplates {
  readonly #templates: Map<string, TemplatesFile[string]>;

  constructor(source: string | TemplatesFile) {
    this.#templates = new Map(Object.entries(typeof source === "string" ? read(source) : source));
  }

  /** Throw `Refused` with the gateway's code if a request does not fit its template. */
  check({ template_id: name, variables, channel, also, fallback }: Json): void {
    if (name == null) return;
    const template = this.#templates.get(`${name}`);
    if (!template) {
      const message = `There is no template '${name}' in ${FILE}. If the server has it, run ` +
        "`tidings templates pull`. If you have just added its files, run `tidings templates lint`";
      reject("unknown_template", message, [{ field: "$.template_id", message }]);
    }
    const named = [
      { field: "$.channel", channel },
      ...((also ?? []) as string[]).map((channel, index) => ({ field: `$.also[${index}]`, channel })),
      { field: "$.fallback.channel", channel: Object(fallback).channel },
    ].filter((one) => one.channel);
    const usual = template.default_channels.map((channel) => ({ field: "$.channel", channel }));
    const printed = (named.length ? named : usual).flatMap(({ field, channel }) => {
      const message = `The template ${name} has no ${channel} form`;
      return template.variables[`${channel}`] ?? reject("template_lacks_channel", message, [{ field, message }]);
    });
    requireAll(printed, Object(variables), `The template ${name}`, "missing_variable");
    requireAll(template.required_by_schema, Object(variables), `The schema of ${name}`, "invalid_variables");
  }
}

function read(folder: string): TemplatesFile {
  try {
    return JSON.parse(readFile(`${folder}/${FILE}`));
  } catch (error) {
    const remedy = `To write it, run \`tidings templates pull --folder ${folder}\`, or \`push\`. ` +
      "If your runtime cannot read files, import the file, and pass it as `templates`";
    throw notConfigured(`${folder}/${FILE} cannot be read: ${error}. ${remedy}`);
  }
}

function requireAll(needed: string[], given: Json, subject: string, code: string): void {
  const missing = [...new Set(needed)].filter((name) => !Object.hasOwn(given, name));
  const errors = missing.map((name) => ({ field: `$.variables.${name}`, message: "This value is missing" }));
  if (missing.length) reject(code, `${subject} needs values for: ${missing.join(", ")}`, errors);
}

function reject(code: string, detail: string, errors: Fault[]): never {
  throw new Refused({ code, status: 422, detail, errors });
}
