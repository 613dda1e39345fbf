import vue from "@vitejs/plugin-vue";

export default {
  plugins: [vue({ template: { compilerOptions: { isCustomElement: (tag) => tag === "tidings-inbox" } } })],
  esbuild: { jsx: "automatic" },
  build: { outDir: "built/vite", minify: false, rollupOptions: { input: ["react.html", "vue.html"] } },
};
