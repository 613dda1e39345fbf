"""The chats in which messages of Slack, Teams, Discord, Telegram and webhooks arrive."""
