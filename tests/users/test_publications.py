"""The user service in a database with a publication for all tables, as Debezium creates it."""

from tidings.kit.postgres.urls import connected


async def test_erasure_under_a_publication(users, add_user, module_database):
    """A user can be erased, although PostgreSQL then requires a replica identity for each deletion."""
    async with connected(module_database) as admin:
        await admin.execute("create publication changes for all tables")
    user_id = await add_user()
    assert (await users.delete(f"/users/{user_id}")).status_code == 204
    assert (await users.get(f"/users/{user_id}")).json().get("email") is None
