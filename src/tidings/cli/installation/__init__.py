"""The services of an installation, their addresses, and the files that each one gets."""
