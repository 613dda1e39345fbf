// Asks the search of the built site what readers ask, and fails if the first result is on another page.
// A list names several pages that answer the question.
const QUESTIONS = {
  "why was my email not delivered": "not-delivered/",
  "resend a notification": "tracking/",
  "retry": "sending/#automatic-retries",
  "install cli": "install/",
  "memory requirements": "operating/#server-requirements",
  "react email": "templates/#",
  "unsubscribe link": ["preferences/#the-preference-centre", "tutorial/#unsubscribing"],
  "gdpr delete user": ["users/#deleting-a-user", "reference/erasure/"],
  "translate templates": "templates/",
  "webhook when delivered": "callbacks/",
  "duplicate emails": "sending/#idempotency",
  "otp by sms": "sms/",
  "cron notification": "scheduling/#recurring",
  "downgrade": "upgrading/",
  "sso login": "reference/openid/",
  "attach a pdf": "sending/#",
  "emails go to spam": ["first-email/#if-the-email-is-in-the-spam", "not-delivered/#it-was-sent"],
  "how do I send an email later": "scheduling/",
  "use amazon ses": ["email/", "first-email/#connect", "reference/email/"],
  "import contacts from csv": "importing/",
  "import refused": "reference/importing/#doubts",
  "rotate api key": ["reference/api-keys/#rotating", "administration/#api-keys"],
  "429 too many requests": ["reference/rate-limits/", "errors/", "administration/#limits"],
  "mock tidings in pytest": "testing/",
  "verify webhook signature": [
    "callbacks/",
    "reference/callbacks/#body-and-signature",
    "python/#receive-callbacks",
    "typescript/#receive-callbacks",
  ],
  "migrate from sendgrid": "moving-in/",
  "how long is data kept": ["reference/retention/", "administration/#retention"],
  "add cc and bcc": [
    "sending/#email-options",
    "reference/email-messages/",
    "reference/sending/#email-options",
  ],
  "deploy with docker compose": ["reference/containers/", "operating/#install", "operating/#one-process"],
  "send to slack": "chat/",
  "change the from address": "senders/",
  "double opt-in": "recipes/announcement/#subscribe",
  "add an image to a newsletter": ["recipes/announcement/#greet", "console/#write-a-newsletter"],
  "open rate": "results/#open-rate",
  "fastapi": "python/#fastapi",
  "what is a guest": "concepts/#guest",
  "unconfirmed address": ["users/#the-rule", "reference/preferences/#unconfirmed"],
  "verify a user's email": ["users/#confirming", "recipes/password-reset/#sign-up"],
  "resubscribe a user": "users/#unsubscribing",
  "customer didn't get email": "not-delivered/",
  "kubern": "reference/kubernetes/",
  "TIDINGS_CHAT_HOSTS": "reference/settings/#chat",
};

const site = new URL("../../site/", import.meta.url);
const workers = new URL("assets/javascripts/workers/", site);
const { name } = [...Deno.readDirSync(workers)].find((file) => file.name.endsWith(".min.js"));
const worker = new Worker(new URL(name, workers), { type: "module" });

function ask(type, data) {
  worker.postMessage({ type, data });
  return new Promise((resolve) => worker.onmessage = (response) => resolve(response.data.data));
}

const [SET_UP, SEARCH] = [0, 2];
await ask(SET_UP, {
  ...JSON.parse(Deno.readTextFileSync(new URL("search/search_index.json", site))),
  options: {},
});
// With questions as arguments, this prints their results.
for (const question of Deno.args.length ? Deno.args : Object.keys(QUESTIONS)) {
  const found = (await ask(SEARCH, question)).items.slice(0, 3).map(([section]) => section.location);
  if (Deno.args.length || ![QUESTIONS[question]].flat().some((page) => found[0]?.startsWith(page))) {
    console.log(`The search for "${question}" finds ${found.join(", ")}`);
    Deno.exitCode = Deno.args.length ? 0 : 1;
  }
}
worker.terminate();
