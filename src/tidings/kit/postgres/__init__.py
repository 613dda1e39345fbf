"""Access to PostgreSQL: connections, pools, time limits and migrations."""
