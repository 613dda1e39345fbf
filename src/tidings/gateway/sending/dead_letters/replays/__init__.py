"""Replays: dead letters that become notifications again, one by one or many as a job at a rate."""
