export default { output: "export", distDir: "built/next", experimental: { cpus: 1 } };
