"""A time of day needs the argument for its time zone. Versions that were published without one still work."""

import asyncpg
import pytest

AT = {"at": "2031-07-01T19:00:00+02:00"}


@pytest.mark.parametrize(
    "tag",
    [
        "{{ at|time }}",
        "{{ at | datetime() }}",
        '{{ at|datetime("long") }}',
        "{{ at|time(format='h a') }}",
        "{{ at|datetime(pattern) }}",
        '{{ (at or since)|time("HH:mm")|upper }}',
        '{% if at|time("H")|int < 12 %}Morning{% endif %}',
    ],
)
async def test_time_without_a_zone_is_refused(templates, template_id, email, tag):
    """The error for a version or a draft names the line, and the three kinds of zone."""
    for target in ("", "/draft"):
        refused = await templates.put(f"/templates/{template_id}{target}", json=email(text=f"Hello\n{tag}"))

        assert (refused.status_code, refused.json()["code"]) == (422, "template_does_not_compile")
        (error,) = refused.json()["errors"]
        assert error["field"] == "$.content.en.email.text"
        assert all(one in error["message"] for one in ("line 2", "Europe/", "recipient_time_zone", "`none`"))


@pytest.mark.parametrize(
    ("tag", "shown"),
    [
        ('{{ at|time("HH:mm", none) }}', "19:00 UTC+2"),
        ('{{ at|datetime("HH:mm", zone=none) }}', "19:00 UTC+2"),
        ('{{ at|time("HH:mm", "Europe/London") }}', "18:00"),
        ("""{{ at|datetime("d 'th'") }}""", "1 th"),
        ('{{ at|date("d") }}{# {{ at|time }} #} {{ "at|time" }}', "1 at|time"),
    ],
)
async def test_time_with_a_zone_and_date_without_one(templates, template_id, email, tag, shown):
    """`none` keeps the value's offset, and a format without an hour needs no zone."""
    (await templates.put(f"/templates/{template_id}", json=email(tag))).raise_for_status()

    rendered = await templates.post(f"/templates/{template_id}/render", json={"variables": AT})

    assert rendered.json()["email"]["subject"] == shown


@pytest.mark.parametrize(
    ("pattern", "meant"),
    [
        ("DD.MM.YYYY", "dd.MM.yyyy"),
        ("MMMM d, YYYY", "MMMM d, yyyy"),
        ("DD", "dd"),
        ("MMMM Do", "MMMM d"),
        ("dd.mm.yyyy", "dd.MM.yyyy"),
    ],
)
async def test_day_of_the_year_is_refused(templates, template_id, email, pattern, meant):
    """The error for a version or a draft names the line, and a pattern that can be published."""
    for target in ("", "/draft"):
        path = f"/templates/{template_id}{target}"
        refused = await templates.put(path, json=email(text=f'Hello\n{{{{ at|date("{pattern}") }}}}'))

        assert (refused.status_code, refused.json()["code"]) == (422, "template_does_not_compile")
        (error,) = refused.json()["errors"]
        assert error["field"] == "$.content.en.email.text"
        assert "line 2" in error["message"]
        assert error["message"].endswith(f"Write {meant}")
        assert (await templates.put(path, json=email(text=f'{{{{ at|date("{meant}") }}}}'))).is_success


async def test_week_and_day_of_the_year_on_purpose(templates, template_id, email):
    """The week's year can stand beside a week, and the day of the year beside a year."""
    body = email("""{{ at|date("YYYY-'W'ww") }} {{ at|date("y-DDD") }}""")
    assert (await templates.put(f"/templates/{template_id}", json=body)).is_success


async def test_time_in_a_partial(templates, template_id, email):
    """The error names the partial and its line. Templates that do not use the partial are not refused."""
    name = f"clock-{template_id}"
    await templates.put(f"/partials/{name}", json={"source": "<p>\n{{ at|time }}</p>"})

    refused = await templates.put(f"/templates/{template_id}", json=email(html=f'{{% include "{name}" %}}'))

    (error,) = refused.json()["errors"]
    assert error["field"] == "$.content.en.email.html"
    assert f"partial {name}, line 2: " in error["message"]
    assert (await templates.put(f"/templates/{template_id}", json=email("Other"))).is_success


async def test_published_time_without_a_zone(templates, templates_database, template_id, email):
    """A stored version renders as before, and the doctor lists it until it is published with a zone."""

    async def is_listed():
        findings = (await templates.get("/diagnosis")).raise_for_status().json()
        (finding,) = [one for one in findings if one["subject"] == "times in templates"]
        return template_id in str(finding)

    path, zoned = f"/templates/{template_id}", email("{{ at|time('HH:mm', none) }}")
    await templates.put(path, json=zoned)
    assert not await is_listed()
    connection = await asyncpg.connect(templates_database)
    await connection.execute(STORE_WITHOUT_ZONE, template_id)
    await connection.close()

    rendered = await templates.post(f"{path}/render", json={"variables": AT, "version": 3})

    assert rendered.json()["email"]["subject"] == "19:00 UTC+2"
    assert await is_listed()
    await templates.put(path, json=zoned)
    assert not await is_listed()


STORE_WITHOUT_ZONE = """
    with copied as (
        insert into templates.versions
            (template_id, version, default_locale, content, category, when_ambiguous, sample, variables,
             partials, forms, created_at, published_by)
        select template_id, 3, default_locale, replace(content::text, ', none', '')::jsonb, category,
               when_ambiguous, sample, variables, partials, replace(forms::text, ', none', '')::jsonb,
               created_at, published_by
        from templates.versions where template_id = $1 and version = 2
    )
    update templates.templates set newest = 3 where id = $1
"""
