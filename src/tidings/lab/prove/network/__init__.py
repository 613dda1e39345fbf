"""`tidings prove --network`: breaks the connections to the backing services, and judges the result."""
