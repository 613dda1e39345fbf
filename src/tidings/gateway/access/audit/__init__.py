"""Reading the audit logs of all services. `kit/audit` writes them."""
