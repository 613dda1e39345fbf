const find = (id) => document.getElementById(id);

find("ring").addEventListener("submit", async (event) => {
  event.preventDefault();
  const body = JSON.stringify({ title: find("title").value, email: find("email").checked });
  const answer = await fetch("/bell/ring", { method: "POST", headers: { "Content-Type": "application/json" }, body });
  const problem = answer.ok ? "" : (await answer.json()).detail;
  find("trouble").textContent = problem;
  find("trouble").hidden = problem === "";
});
