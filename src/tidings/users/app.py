"""Puts the user service together."""

from collections.abc import AsyncIterator
from contextlib import asynccontextmanager
from functools import partial

from litestar import Litestar

from tidings.client.http import ServiceHttp, open_session
from tidings.client.internal.credentials import open_credential_checks
from tidings.contracts.codes import Channel
from tidings.contracts.kept_contacts import GENERATION
from tidings.kit.audit.retention import audit_retention
from tidings.kit.audit.store import AuditLog
from tidings.kit.auth import Authenticator, ServiceTokens
from tidings.kit.cache import open_redis
from tidings.kit.database import Database, open_storage
from tidings.kit.diagnosis.configuration import look_at_settings
from tidings.kit.diagnosis.examination import Examination
from tidings.kit.diagnosis.postgresql import look_at_database
from tidings.kit.http.process import Service, serving
from tidings.kit.http.service import build_app, production_checks
from tidings.kit.jobs import Job, Jobs
from tidings.kit.redis_slots import check_writes
from tidings.users.audiences.members import AudienceMembers
from tidings.users.audiences.slices import AudienceSlices
from tidings.users.audiences.store import AudienceStore, empty_deleted_lists
from tidings.users.categories.store import CategoryStore
from tidings.users.contacts.cache import CategoriesAndSenders, ContactCache, ContactFinder
from tidings.users.contacts.pause import confirm_after_pause
from tidings.users.contacts.store import ContactStore
from tidings.users.destinations.store import DestinationStore
from tidings.users.devices.store import DeviceStore, delete_old_removals
from tidings.users.imports.store import ImportStore
from tidings.users.imports.workbooks import open_workbooks
from tidings.users.opt_outs.store import OptOuts
from tidings.users.people.store import UserStore
from tidings.users.people.takeovers import CLOSING_SECONDS, Takeovers
from tidings.users.phone_numbers import PhoneNumbers
from tidings.users.preferences.store import PreferencesStore
from tidings.users.recipients.store import RecipientStore
from tidings.users.replies.store import ReplyStore
from tidings.users.routes import API
from tidings.users.senders.store import SenderStore
from tidings.users.settings import UsersSettings
from tidings.users.suppressions.store import SuppressionStore
from tidings.users.topics.api import whole_topics
from tidings.users.topics.store import FollowerStore, MuteStore
from tidings.users.unsubscribe.preference_centre import PreferenceCentre


@asynccontextmanager
async def open_app(settings: UsersSettings, *, background: bool = True) -> AsyncIterator[Litestar]:
    """The application. Without `background`, `app.state.jobs` only run on request."""
    tokens = ServiceTokens("users", *settings.service_secrets)
    async with (
        open_credential_checks(settings.gateway_url, partial(tokens.sign, "gateway")) as checks,
        open_storage("users", settings) as database,
        open_redis(settings.cache_url, deleting=GENERATION) as redis,
        open_workbooks() as workbooks,
        open_session() as session,
    ):
        contact_cache = ContactCache(redis, database)
        opt_outs = OptOuts(settings.service_secrets, contact_cache.forget)
        reply_store = ReplyStore(database, settings.retention_days)
        destination_store = DestinationStore(database, contact_cache.forget, settings.service_secrets)
        gateway = settings.gateway_url and ServiceHttp(
            session, settings.gateway_url, partial(tokens.sign, "gateway"), seconds=CLOSING_SECONDS
        )
        takeovers = Takeovers(gateway or None, has_inbox=Channel.INBOX in settings.channels)
        store = UserStore(database, contact_cache.forget, opt_outs, takeovers)
        concerns = production_checks(settings)
        examination = Examination(
            "users",
            [
                look_at_settings(concerns),
                *look_at_database(
                    database,
                    settings.database_url,
                    schema="users",
                    production=settings.environment == "production",
                ),
            ],
        )
        jobs = _jobs(settings, database, opt_outs, reply_store, destination_store)
        async with jobs.running(loops=background):
            app = build_app(
                API,
                authenticator=Authenticator(tokens, checks.key, checks.access_token),
                checks={"postgresql": database.ping},
                optional_checks={"redis": partial(check_writes, redis), **concerns},
                provides=[
                    *_collaborators(
                        settings, database, contact_cache, opt_outs, destination_store, store=store
                    ),
                    workbooks,
                    destination_store,
                    reply_store,
                    examination,
                ],
            )
            app.asgi_handler = confirm_after_pause(whole_topics(app.asgi_handler))
            app.state.jobs = jobs
            yield app


def _jobs(
    settings: UsersSettings,
    database: Database,
    opt_outs: OptOuts,
    reply_store: ReplyStore,
    destinations: DestinationStore,
) -> Jobs:
    old_removals = partial(delete_old_removals, database, settings.retention_days)
    jobs = [
        Job(
            "deleted_audiences",
            partial(empty_deleted_lists, database),
            every=60,
            waits="deleted_audiences_wait",
        ),
        Job("opt_outs", partial(opt_outs.spread_some, database), every=60, waits="opt_outs_not_spread"),
        Job("removed_devices", old_removals, every=3600, waits="removed_devices_wait"),
        Job("old_replies", reply_store.delete_old, every=3600, waits="old_replies_wait"),
        Job("old_seals", destinations.seal_again, every=600, waits="old_seals_wait"),
        audit_retention(database, settings.audit_retention_days),
    ]
    return Jobs("users", jobs)


def _collaborators(
    settings: UsersSettings,
    database: Database,
    contact_cache: ContactCache,
    opt_outs: OptOuts,
    destinations: DestinationStore,
    *,
    store: UserStore,
) -> list[object]:
    preferences_store = PreferencesStore(database, contact_cache.forget, opt_outs)
    category_store, sender_store = CategoryStore(database), SenderStore(database)
    contact_store = ContactStore(database, opt_outs)
    audience_store = AudienceStore(database)
    suppression_store = SuppressionStore(database, contact_cache.forget)
    device_store = DeviceStore(database, contact_cache.forget, most=settings.max_devices)
    mute_store = MuteStore(database, contact_cache.forget)
    return [
        database,
        store,
        mute_store,
        FollowerStore(database),
        contact_store,
        PhoneNumbers(settings.phone_country),
        preferences_store,
        category_store,
        sender_store,
        audience_store,
        AudienceMembers(database, audience_store, store),
        AudienceSlices(
            database,
            audiences=audience_store,
            categories=category_store,
            contacts=contact_store,
        ),
        suppression_store,
        device_store,
        AuditLog(database),
        ImportStore(database, contact_cache.forget, opt_outs, suppression_store),
        ContactFinder(contact_cache, contact_store),
        RecipientStore(
            database,
            contact_cache.forget,
            opt_outs,
            contacts=contact_store,
            devices=device_store,
            destinations=destinations,
        ),
        CategoriesAndSenders(category_store.all, sender_store.all),
        PreferenceCentre(
            settings.service_secrets,
            people=store,
            preferences=preferences_store,
            mute_store=mute_store,
            categories=category_store,
            senders=sender_store,
            channels=settings.channels,
            default_name=settings.sender_name,
        ),
    ]


SERVICE = Service("users", UsersSettings, serving(open_app))
