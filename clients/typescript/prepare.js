// Builds the package in the temporary clone that npm makes for a Git URL. The root's package.json runs this file.
import { execSync } from "node:child_process";
import { copyFileSync, existsSync } from "node:fs";
import process from "node:process";

// npm runs this file twice. The build writes that file last.
if (!existsSync("dist/cjs/package.json")) {
  execSync("npm ci --include dev --ignore-scripts --prefer-offline --no-audit --no-fund", { stdio: "inherit" });
  await import("./build.js");
}

// npm always packs the root's README. It sets this variable only in its own clone, so yours keeps its README.
if (process.env._PACOTE_NO_PREPARE_) copyFileSync("README.md", "../../README.md");
