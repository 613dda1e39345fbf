"""Tracking: stores the reports of workers, providers and browsers in timelines, and updates states."""
