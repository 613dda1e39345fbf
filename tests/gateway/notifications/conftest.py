"""Tables without a gateway, for the tests of single statements."""

from gateway.notifications import rows as row_fixtures

module_rows = row_fixtures.module_rows
rows = row_fixtures.rows
