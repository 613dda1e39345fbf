"""Each version shows who published it and why."""

NOTE_AND_AUTHOR = {"note": "Shorter", "published_by": "Ada"}


async def history(templates, template_id):
    answer = await templates.get(f"/templates/{template_id}/versions")
    return [(line["note"], line["published_by"]) for line in answer.json()["versions"]]


async def test_notes_in_the_history(templates, fresh_id, email):
    """All ways to create a version accept a note, which the history shows."""
    name = fresh_id()
    path = f"/templates/{name}"
    added = await templates.post("/templates", json={"id": name, **email("1"), **NOTE_AND_AUTHOR})
    assert (added.json()["note"], added.json()["published_by"]) == ("Shorter", "Ada")
    await templates.put(path, json=email("2") | {"note": "Second", "published_by": "Grace"})
    draft = await templates.put(f"{path}/draft", json=email("3") | {"published_by": "Mary"})
    assert (draft.json()["note"], draft.json()["published_by"]) == (None, "Mary")
    await templates.post(f"{path}/publish", json={"note": "Third", "published_by": "Grace"})
    await templates.post(f"{path}/rollback", json={"version": 1, "note": "Back", "published_by": "Ada"})
    expected = [("Back", "Ada"), ("Third", "Grace"), ("Second", "Grace"), ("Shorter", "Ada")]
    assert await history(templates, name) == expected
    log = (await templates.get("/audit-log", params={"subject": name})).json()["entries"]
    assert [entry["detail"].get("note") for entry in log] == ["Back", "Third", None, "Second", "Shorter"]


async def test_version_without_a_name(templates, template_id):
    """The publisher is then the caller's credential, and there is no note."""
    actor = (await templates.get("/audit-log", params={"subject": template_id})).json()["entries"][0]["actor"]
    assert await history(templates, template_id) == [(None, actor)]


async def test_notes_do_not_change_the_entity_tag(templates, template_id, email):
    """A tag that was read before notes were added still names the same version."""
    tag = (await templates.get(f"/templates/{template_id}")).headers["etag"]
    answer = await templates.put(f"/templates/{template_id}", json=email("v1") | NOTE_AND_AUTHOR)
    assert answer.headers["etag"] == tag
