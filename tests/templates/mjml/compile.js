// Compiles the documents in documents.json with the official compiler, and writes pages.json.
import { readFileSync, writeFileSync } from "node:fs";
import mjml from "mjml";

const pages = [];
for (const source of JSON.parse(readFileSync("documents.json", "utf8"))) {
  pages.push((await mjml(source, { fonts: {} })).html);
}
writeFileSync("pages.json", JSON.stringify(pages));
