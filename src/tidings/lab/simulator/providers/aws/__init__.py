"""The parts that all AWS services share: signatures of requests, and SNS."""
