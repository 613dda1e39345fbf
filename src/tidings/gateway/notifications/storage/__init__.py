"""The stored form of a notification, and the data that is stored beside it."""
