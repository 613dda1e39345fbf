// Prints both shops as a server renders them, and then the timers that are left.
import process from "node:process";
import { createElement } from "react";
import { renderToString as renderReact } from "react-dom/server";
import { StaticRouter } from "react-router";
import { createSSRApp } from "vue";
import { createMemoryHistory } from "vue-router";
import { renderToString as renderVue } from "vue/server-renderer";
import { ReactShop } from "./ReactShop.tsx";
import { vueShop } from "./vue-shop.js";

const react = renderReact(createElement(StaticRouter, { location: "/" }, createElement(ReactShop)));
renderVue(vueShop(createSSRApp, createMemoryHistory())).then((vue) => {
  const timers = process.getActiveResourcesInfo().filter((kind) => kind === "Timeout");
  process.stdout.write(JSON.stringify({ react, vue, timers }), () => process.exit());
});
