"""Firebase Cloud Messaging, HTTP v1, and Google's token endpoint."""
