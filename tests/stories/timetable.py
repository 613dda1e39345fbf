"""The times at which stories happen. All stories share one clock, so they share its jumps.

The model counts hours from a Monday at 00:00 UTC. An act begins four minutes after its hour and lasts some
minutes, in which the model's clock stands still. No deadline may fall into these minutes. So the durations
below end at half past, and no two acts are exactly an hour, a day or a week apart.
"""

HOUR, DAY, WEEK = 1, 24, 168
HALF_HOUR = 0.5
PERIODS = {"hour": HOUR, "day": DAY, "week": WEEK}

ACTS = {
    "morning": 9,
    "outage": 11,  # From its first step until the next act, the providers of `DOWN` fail.
    "afternoon": 14,
    "night": 23,
    "dawn": DAY + 7,
    "tuesday": DAY + 10,
    "thursday": 3 * DAY + 12,
    "next dawn": WEEK + 7,
    "next week": WEEK + 10,
    "next tuesday": WEEK + DAY + 13,
    "end": 2 * WEEK + 14,
}

DOWN = ("email", "sms", "push")
ACT_BEGINS = 4 / 60
"""By then, the messages and fallbacks that have waited for quiet hours are due."""
LONGEST_ACT = 0.42

RETRY_DELAY = 1
"""Even with its jitter, this delay is shorter than every jump. So each retry comes in the next act."""
MAX_ATTEMPTS = 3
DIGEST_EVERY = 2.5
FALLBACK_AFTER = 3.5
DEDUPE_WINDOW = 5.5


def just_before(act: str) -> float:
    """The time that a story means if it names an act in `send_at`, `expires_at` or a schedule."""
    return ACTS[act] - HALF_HOUR
