"""Spans for OpenTelemetry, if the environment enables them. Otherwise OpenTelemetry is not imported."""
