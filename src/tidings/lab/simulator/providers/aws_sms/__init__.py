"""AWS End User Messaging (SMS), whose API is `pinpoint-sms-voice-v2`."""
