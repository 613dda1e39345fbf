"""Amazon SES, whose events arrive through Amazon SNS."""
