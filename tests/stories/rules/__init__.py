"""Fixed stories for the rules around the table, each with the cases that the rule must not touch.

Random stories meet each of these cases only now and then. The model says what must arrive.
"""

from stories.rules.broadcasts import BROADCASTS
from stories.rules.channels import ON_CHANNELS
from stories.rules.consent import CONSENT
from stories.rules.digests import DIGESTS
from stories.rules.expiry import EXPIRY
from stories.rules.fallbacks import FALLBACKS
from stories.rules.inbox import INBOX
from stories.rules.people import PEOPLE
from stories.rules.replacing import REPLACING
from stories.rules.requests import REQUESTS
from stories.rules.suppressions import SUPPRESSIONS
from stories.rules.times import TIMES
from stories.rules.topics import TOPICS

RULES = [
    *ON_CHANNELS,
    *CONSENT,
    *SUPPRESSIONS,
    *TOPICS,
    *INBOX,
    *TIMES,
    *EXPIRY,
    *REQUESTS,
    *FALLBACKS,
    *REPLACING,
    *DIGESTS,
    *BROADCASTS,
    *PEOPLE,
]
