// Asks the search of the built site what readers ask, and fails if the first result is on another page.
// A list names several pages that answer the question.
const QUESTIONS = {
  "why was my email not delivered": "not-delivered/",
  "resend a notification": "tracking/",
  "retry": "sending/#automatic-retries",
  "install cli": "install/",
  "memory requirements": "operating/#one-process",
  "react email": ["templates/#templates-from-other-services", "typescript/#react-email"],
  "unsubscribe link": ["preferences/#unsubscribe-links", "tutorial/#unsubscribing"],
  "gdpr delete user": ["users/#deleting-a-user", "personal-data/"],
  "translate templates": "templates/",
  "webhook when delivered": "callbacks/",
  "duplicate emails": "sending/#idempotency",
  "otp by sms": "sms/",
  "cron notification": "scheduling/#recurring",
  "downgrade": "upgrading/",
  "sso login": "access/#single-sign-on",
  "attach a pdf": "sending/#",
  "emails go to spam": ["first-email/#if-the-email-is-in-the-spam", "not-delivered/#it-was-sent"],
  "how do I send an email later": "scheduling/",
  "use amazon ses": "email-providers/#amazon-ses",
  "import contacts from csv": "importing/",
  "import refused": "importing/#doubts",
  "rotate api key": "access/#api-keys",
  "429 too many requests": ["limits/#rates", "errors/"],
  "mock tidings in pytest": "testing/",
  "verify webhook signature": ["callbacks/", "python/#receive-callbacks", "typescript/#receive-callbacks"],
  "migrate from sendgrid": "moving-in/",
  "how long is data kept": ["personal-data/#retention", "limits/#how-long-data-is-kept"],
  "add cc and bcc": "sending/#email-options",
  "deploy with docker compose": ["compose/", "operating/#one-process"],
  "send to slack": "chat/",
  "change the from address": "senders/",
  "double opt-in": "recipes/announcement/#subscribe",
  "add an image to a newsletter": ["recipes/announcement/#greet", "console/#write-a-newsletter"],
  "open rate": "tracking/#results",
  "fastapi": "python/#fastapi",
  "what is a guest": "concepts/#guest",
  "unconfirmed address": "users/#the-rule",
  "verify a user's email": ["users/#confirming", "recipes/password-reset/#sign-up"],
  "resubscribe a user": "preferences/#subscribing",
  "customer didn't get email": "not-delivered/",
  "kubern": "kubernetes/",
  "TIDINGS_CHAT_HOSTS": "reference/settings/#chat",
  "Can a notification be lost, or arrive twice?": "proof/",
  "How do I send a password reset from Python?": ["python/", "recipes/password-reset/"],
  "Why did a customer get no email?": "not-delivered/",
  "How do I send through SES, and get its bounces?": "email-providers/#amazon-ses",
  "Does a reset arrive after an unsubscribe or a bounce?": "bounces/#what-still-arrives",
  "How do I move or cancel a reminder?": "recipes/reminders/#move-or-cancel-it",
  "How do I bring my list from Mailchimp?": "moving-in/#mailchimp",
  "How do I delete a user, and what stays?": ["users/#deleting-a-user", "personal-data/#what-is-not-erased"],
  "What must I set to go live on a platform?": ["operating/#hosting-platforms", "operating/#before-you-go-live"],
  "How do I back up and restore with Compose?": "backup/#with-compose",
  "What happens while Redis is down?": "backing-services/#while-redis-is-down",
  "How large can an email be, and how fast can I send?": "limits/",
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
