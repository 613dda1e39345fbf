"""Sets up broadcasts in a gateway: the objects for the API, and the workers."""

from tidings.client.internal.users import UsersClient
from tidings.gateway.history.providers.client import ProviderReader
from tidings.gateway.notifications.callbacks.recorder import CallbackRecorder
from tidings.gateway.sending.accept.acceptance import Acceptance
from tidings.gateway.sending.accept.resolver import RequestResolver
from tidings.gateway.sending.broadcasts.api.export import RecipientAddresses
from tidings.gateway.sending.broadcasts.corrections.editing import BroadcastEditor
from tidings.gateway.sending.broadcasts.corrections.replacing import RevisionReplacer
from tidings.gateway.sending.broadcasts.corrections.retrying import BroadcastRetrier
from tidings.gateway.sending.broadcasts.dry_runs.complete import CompleteDryRuns
from tidings.gateway.sending.broadcasts.dry_runs.counting import AudienceCounter
from tidings.gateway.sending.broadcasts.listing.lister import AudienceLister
from tidings.gateway.sending.broadcasts.listing.receivers import ReceiverCopier
from tidings.gateway.sending.broadcasts.planner import BroadcastPlanner
from tidings.gateway.sending.broadcasts.recipients import RecipientStore
from tidings.gateway.sending.broadcasts.running.checks import RunningChecks
from tidings.gateway.sending.broadcasts.running.ending import BroadcastEnding
from tidings.gateway.sending.broadcasts.running.halting import BroadcastHalter
from tidings.gateway.sending.broadcasts.running.sender import BroadcastSender
from tidings.gateway.sending.broadcasts.store import BroadcastStore
from tidings.gateway.sending.broadcasts.worker import BroadcastWorkers
from tidings.gateway.sending.cancel.canceller import Canceller
from tidings.kit.database import Database


def build_broadcasts(
    database: Database,
    acceptance: Acceptance,
    resolver: RequestResolver,
    canceller: Canceller,
    *,
    recorder: CallbackRecorder,
    users: UsersClient,
    providers: ProviderReader,
) -> tuple[BroadcastWorkers, list[object]]:
    """The workers, and the objects that the routes need."""
    ending = BroadcastEnding(users, recorder)
    counter = AudienceCounter(users, resolver.templates, providers)
    workers = BroadcastWorkers(
        AudienceLister(database, users, recorder),
        BroadcastSender(database, acceptance, RunningChecks(users, resolver.templates), ending, recorder),
        BroadcastHalter(database, canceller, ending, recorder),
        CompleteDryRuns(database, counter),
        RevisionReplacer(database, canceller),
        BroadcastRetrier(database),
        ReceiverCopier(database, users),
    )
    planner = BroadcastPlanner(resolver, users)
    return workers, [
        BroadcastStore(database, recorder),
        RecipientStore(database),
        RecipientAddresses(database, users),
        planner,
        counter,
        workers.dry_runs,
        BroadcastEditor(database, planner),
        workers,
    ]
