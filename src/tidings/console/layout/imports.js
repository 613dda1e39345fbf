// Checks the chosen file after each change, and shows the progress. The file stays in its field between the steps.
/* global swap, showRejection */
"use strict";

const importing = document.getElementById("import"), file = document.getElementById("file");
let running, storing = false;

const parsed = (html) => new DOMParser().parseFromString(html, "text/html");

/** The pages in a response, each as soon as it has arrived. */
async function* pagesIn(answer) {
  const reader = answer.body.pipeThrough(new TextDecoderStream()).getReader();
  let rest = "";
  for (let read; !(read = await reader.read()).done;) {
    const [first, ...others] = read.value.split("\n"), lines = [rest + first, ...others];
    rest = lines.pop();
    for (const line of lines) yield parsed(JSON.parse(line));
  }
}

const refuse = (words) => showRejection(parsed(`<main><h1>${words}</h1></main>`), 0, importing);

async function run(button) {
  running?.abort();
  const own = running = new AbortController(), body = new FormData(importing, button);
  for (const note of importing.querySelectorAll(".rejection")) note.remove();
  storing = button.name === "do" && button.value === "import";
  const answers = button.closest("#questions, #answered");
  // While a check is running, columns can be corrected, but the result on the page is outdated.
  const locked = importing.querySelectorAll(storing ? "button, input, select" : "button[value=import]");
  for (const one of locked) one.disabled = true;
  swap("progress", parsed('<div id="progress" class="stack"><p role="status">Reading the file…</p><progress aria-label="Lines read"></progress></div>'));
  try {
    const answer = await fetch(importing.action, { method: "POST", body, signal: own.signal, headers: { "X-Region": "plan" } });
    if (!answer.ok) return showRejection(parsed(await answer.text()), answer.status, importing);
    for await (const page of pagesIn(answer)) {
      if (swap("progress", page) && !page.getElementById("plan")) continue;
      document.getElementById("source").hidden = page.getElementById("source").hidden;
      // An answer to a question can change who is in the file.
      const means = page.querySelector("[name=means]:checked");
      if (means) document.getElementById(means.id).checked = true;
      swap("plan", page);
      if (answers) document.querySelector("#questions-heading, #expected")?.focus();
      document.getElementById("finished")?.focus();
      document.querySelector("#fault, #questions")?.scrollIntoView({ block: "nearest" });
      return;
    }
    throw new Error("The response has no end");
  } catch {
    if (own.signal.aborted) return;
    file.value = "";  // a browser does not send a file that has changed since it was chosen
    refuse("The connection broke off, or the file has changed. Choose the file again. No user is stored twice.");
  } finally {
    if (running === own) {
      for (const one of locked) one.disabled = !storing;
      storing = false;
      document.getElementById("progress").replaceChildren();
    }
  }
}

importing.addEventListener("submit", (event) => {
  event.preventDefault();
  const { most } = file.dataset;
  if (file.files[0].size > most * 1024 ** 2) refuse(`A file can have up to ${most} MiB. Split it.`);
  else run(event.submitter);
});
importing.addEventListener("change", ({ target }) => {
  if (file.files.length && (target === file || "checks" in target.dataset)) importing.requestSubmit(document.getElementById("check"));
});
addEventListener("beforeunload", (event) => { if (storing) event.preventDefault(); });
