"use strict";

importScripts("sw.js");

// Messages from the page, which replaces a vendor's push service. Browsers ignore `waitUntil` of an event that
// a script created, so this uses that of the message.
self.addEventListener("message", (message) => {
  if (message.data?.type !== "demo:deliver") return;
  const data = { text: () => message.data.text };
  const waitUntil = (work) => message.waitUntil(work);
  self.dispatchEvent(Object.assign(new Event("push"), { data, waitUntil }));
});
