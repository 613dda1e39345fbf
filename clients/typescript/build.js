// Generates types and tables from the description of the API, and compiles the package for `import` and `require`.
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { createRequire } from "node:module";
import process from "node:process";

// With `import`, Node.js would first search the whole compiler for its exports, which takes seconds.
const require = createRequire(import.meta.url);
const ts = require("typescript");
const { default: openapiTS, astToString } = require("openapi-typescript");

const description = JSON.parse(readFileSync(process.env.OPENAPI ?? "../../docs/openapi.json", "utf8"));

const keys = {}, uploads = [], bodies = {}, shapes = {};
for (const [path, methods] of Object.entries(description.paths)) {
  for (const [method, { parameters, requestBody }] of Object.entries(methods)) {
    if (method === "get") continue;
    const name = `${method.toUpperCase()} ${path}`;
    const key = parameters?.find((one) => one.name === "Idempotency-Key");
    keys[name] = key ? { overrides: key["x-overrides"], bytes: key["x-max-body-bytes"] } : null;
    const json = Object.entries(requestBody?.content ?? {}).find(([type]) => /[/+]json$/.test(type));
    if (json) bodies[name] = shapeOf(json[1].schema);
    else if (requestBody) uploads.push(name);
  }
}
const fields = Object.keys(description.components.schemas.NotificationRequest.properties);
mkdirSync("src/generated", { recursive: true });
writeFileSync(
  "src/generated/writes.ts",
  `export const KEYS: Record<string, { overrides?: string; bytes?: number } | null> = ${JSON.stringify(keys)};
export const UPLOADS: string[] = ${JSON.stringify(uploads)};
export const FIELDS: string[] = ${JSON.stringify(fields)};\n`,
);
writeFileSync(
  "src/generated/bodies.ts",
  `import type { Shape } from "../shapes.js";
export const BODIES: Record<string, Shape> = JSON.parse(${JSON.stringify(JSON.stringify(bodies))});
export const SHAPES: Record<string, Shape> = JSON.parse(${JSON.stringify(JSON.stringify(shapes))});\n`,
);

const providers = description.components.schemas.DestinationRequest.properties.provider.examples;
const schema = 'import type { Time } from "./values.js";\n' +
  astToString(await openapiTS(description, { transform: widenTime }))
    // A value whose type is an `interface` fits an index signature only if that has the type `any`.
    .replace(/\b((?:variables|attributes|sample)\?: {\s+\[key: string\]: )unknown/g, "$1any")
    // Editors suggest the built-in providers. A plain `string` for plug-ins would absorb their names.
    .replace(/(\bDestinationRequest: {.*?\bprovider: )string/s, `$1"${providers.join('" | "')}" | (string & {})`);
writeFileSync("src/schema.d.ts", schema);

/** The type `Time` for an instant in a request. Notifications and broadcasts are also read, as by `fake.sent`. */
function widenTime({ format, type }, { path }) {
  if (format !== "date-time" || /_local\b|\/(Notification|Broadcast)Request\//.test(path)) return;
  if (!path.includes("/parameters/") && !Object.keys(shapes).some((name) => path.startsWith(`${name}/`))) return;
  return ts.factory.createTypeReferenceNode(type.includes("null") ? "Time | null" : "Time");
}

/** A schema without its texts. The schemas that it refers to are added to `shapes`. */
function shapeOf({ description: _, title: _t, examples: _e, default: _d, format: _f, ...shape }) {
  if (shape.$ref && !(shape.$ref in shapes)) {
    shapes[shape.$ref] = {}; // a schema can refer to itself
    shapes[shape.$ref] = shapeOf(description.components.schemas[shape.$ref.split("/").at(-1)]);
  }
  for (const name of ["oneOf", "anyOf", "allOf"]) shape[name] &&= shape[name].map(shapeOf);
  for (const name of ["items", "additionalProperties"]) shape[name] &&= shapeOf(shape[name]);
  shape.properties &&= Object.fromEntries(Object.entries(shape.properties).map(([name, one]) => [name, shapeOf(one)]));
  // The gateway also accepts other spellings, such as `en_GB`.
  delete shape.properties?.locale?.pattern;
  return shape;
}

rmSync("dist", { recursive: true, force: true });
const { config } = ts.readConfigFile("src/tsconfig.json", ts.sys.readFile);
const { fileNames, options } = ts.parseJsonConfigFileContent(config, ts.sys, "src");
let program;
for (const [outDir, module] of [["dist/esm", ts.ModuleKind.ES2022], ["dist/cjs", ts.ModuleKind.CommonJS]]) {
  const form = { outDir, module, moduleResolution: ts.ModuleResolutionKind.Node10, noCheck: true };
  program = ts.createProgram(fileNames, { ...options, ...form }, undefined, program);
  if (program.emit().emitSkipped) throw new Error("The package does not compile. `npm run check` shows why");
  writeFileSync(`${outDir}/schema.d.ts`, schema);
}
writeFileSync("dist/cjs/package.json", '{ "type": "commonjs" }\n');
