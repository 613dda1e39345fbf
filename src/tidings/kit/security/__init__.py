"""Authentication, signatures, encryption, and safe requests to URLs from users."""
