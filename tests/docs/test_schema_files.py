"""Each `schema.sql` shows the current schema."""

from docs.schema_files import schema_files


async def test_schema_files_equal_the_result_of_the_migrations(postgres_admin_url):
    """Each file has the tables, indexes, triggers and functions of a new database."""
    files = await schema_files(postgres_admin_url)
    outdated = [
        str(file) for file, text in files.items() if not file.exists() or file.read_text("utf-8") != text
    ]
    assert outdated == [], "Run `make reference`, which writes these files from the migrations"
