import { createRouter } from "vue-router";
import VueShop from "./VueShop.vue";

export function vueShop(createApp, history) {
  const routes = [{ path: "/", name: "Shop", component: {} }, { path: "/orders/17", name: "Order 17", component: {} }];
  return createApp(VueShop).use(createRouter({ history, routes }));
}
