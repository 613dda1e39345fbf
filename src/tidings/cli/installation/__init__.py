"""What an installation consists of: its services, their addresses, and the files that each one gets."""
