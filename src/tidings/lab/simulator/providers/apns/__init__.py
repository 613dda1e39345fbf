"""Apple Push Notification service on its own port: HTTP/2, in plain text with prior knowledge.

https://developer.apple.com/documentation/usernotifications/sending-notification-requests-to-apns
"""
