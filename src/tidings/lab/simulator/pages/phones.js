"use strict";

const thread = document.getElementById("thread");
const answer = document.getElementById("answer");
let threadShown = null;

async function refreshThread() {
  if (document.hidden) return;
  const address = new URL(location.href);
  address.searchParams.set("thread_only", "true");
  const response = await fetch(address).catch(() => null); // the list reports errors
  const html = response?.ok ? await response.text() : threadShown;
  if (html === threadShown) return;
  const open = [...thread.querySelectorAll("details[open]")].map((details) => details.closest("[id]").id);
  thread.innerHTML = html;
  for (const id of open) document.querySelector(`#${id} details`)?.setAttribute("open", "");
  showLocalTimes(thread);
  thread.scrollTop = thread.scrollHeight;
  threadShown = html;
}

async function send(event) {
  event.preventDefault();
  const { to, text } = answer.elements;
  const response = await fetch("/api/sms/replies", {
    method: "POST",
    headers: { "Content-Type": "application/json" },
    body: JSON.stringify({ from: answer.dataset.phone, to: to.value, text: text.value }),
  });
  const result = await response.json();
  const sent = document.getElementById("sent");
  if (!response.ok) {
    sent.textContent = result.detail;
    return;
  }
  text.value = "";
  sent.textContent = result.receiver
    ? `Sent to ${result.receiver}`
    : "The provider received the reply, but has no address to forward it to. Set one with PUT /api/webhooks.";
  await refreshThread();
}

if (thread) {
  refreshThread();
  setInterval(refreshThread, REFRESH_MS);
}
if (answer) {
  answer.hidden = false;
  answer.addEventListener("submit", send);
}
