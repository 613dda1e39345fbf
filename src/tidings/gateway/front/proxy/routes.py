"""The table of all forwarded routes in which the gateway has a step of its own.

Requests for other routes only pass through. `services.py` chooses the service, and runs the steps.
"""

from typing import Any, Final

from tidings.contracts.scopes import Scope
from tidings.contracts.senders import NewSender
from tidings.contracts.users import NewCategory
from tidings.contracts.users.erasures import NewErasure
from tidings.gateway.front.proxy.calls import Route
from tidings.gateway.front.proxy.categories import TemplateCategories, WithCategory
from tidings.gateway.front.proxy.changes import ForwardedChangeValidator
from tidings.gateway.front.proxy.erasures import LastNotifications
from tidings.gateway.front.proxy.exports import UserExports
from tidings.gateway.front.proxy.user_ids import ForwardedUserIds
from tidings.gateway.front.proxy.withdrawals import Withdrawals

IMPORT_READ_SECONDS: Final = 50
"""An import reports nothing while it skips empty lines. This limit stays below the client's 60 s."""


def build_route_table(
    *,
    categories: TemplateCategories,
    changes: ForwardedChangeValidator,
    erasures: LastNotifications,
    exports: UserExports,
    user_ids: ForwardedUserIds,
    withdrawals: Withdrawals,
) -> list[Route[Any]]:
    """The routes, with their paths below `/v1`. The first one that matches a request applies."""
    write = Scope.USERS_WRITE
    return [
        # These two have no steps. Their ids may be `export`, `inbox` or `topics`, which mean other routes.
        Route("GET", "/users/external/{external_id}"),
        Route("DELETE", "/users/external/{external_id}"),
        # Erasures and exports
        Route(
            "POST",
            "/users/erase",
            scope=write,
            body=NewErasure,
            before=erasures.name_awaited,
            after=erasures.warn_of_stopped,
        ),
        Route("GET", "/users/{user_id}/export", after=exports.complete),
        # Writes that may merge one user. The merges of `/users/confirm` arrive with the next poll.
        Route("POST", "/users", after=user_ids.follow_possible_merge),
        Route("POST", "/users/identify", after=user_ids.follow_possible_merge),
        Route("PUT", "/users/external/{external_id}", after=user_ids.follow_possible_merge),
        Route("PATCH", "/users/{user_id}", after=user_ids.follow_possible_merge),
        Route("POST", "/users/{user_id}/merge", after=user_ids.follow_merge),
        # Imports
        Route("POST", "/users/import", ends_with_caller=True, read_seconds=IMPORT_READ_SECONDS),
        Route("POST", "/users/import/dry-run", ends_with_caller=True, read_seconds=IMPORT_READ_SECONDS),
        Route("POST", "/suppressions/import", ends_with_caller=True, read_seconds=IMPORT_READ_SECONDS),
        Route(
            "POST", "/suppressions/import/dry-run", ends_with_caller=True, read_seconds=IMPORT_READ_SECONDS
        ),
        # Inboxes
        Route("GET", "/users/{user_id}/inbox", before=user_ids.replace_external_id),
        Route("GET", "/users/{user_id}/inbox/counts", before=user_ids.replace_external_id),
        Route("POST", "/users/{user_id}/inbox/mark", before=user_ids.replace_external_id),
        Route(
            "DELETE",
            "/users/{user_id}/inbox/{item_id}",
            before=user_ids.replace_external_id,
            after=withdrawals.cancel_fallback,
        ),
        # Followers. The first path is `/topics/{topic}/followers`, whose topic may contain slashes.
        Route("POST", "/topics/*", after=withdrawals.cancel_for_removed),
        Route("DELETE", "/users/{user_id}/topics", after=withdrawals.cancel_for_removed),
        # Senders, categories and audiences
        Route("PUT", "/senders/{id}", scope=write, body=NewSender, before=changes.check_domain),
        Route("DELETE", "/senders/{id}", scope=write, before=changes.refuse_used_sender),
        Route("PUT", "/categories/{id}", scope=write, body=NewCategory, before=changes.check_digest),
        Route("DELETE", "/categories/{id}", scope=write, before=changes.refuse_used_category),
        Route("PUT", "/audiences/{id}", scope=write, body=object, before=changes.copy_receivers),
        Route(
            "POST", "/audiences/preview", scope=Scope.USERS_READ, body=object, before=changes.copy_receivers
        ),
        Route("DELETE", "/audiences/{id}", scope=write, before=changes.refuse_used_audience),
        # Templates
        Route("DELETE", "/templates/{id}", scope=Scope.TEMPLATES_WRITE, before=changes.refuse_used_template),
        *(
            Route(
                method,
                path,
                scope=Scope.TEMPLATES_WRITE,
                body=WithCategory,
                before=categories.refuse_unknown,
                after=categories.correct_warnings,
            )
            for method, path in (
                ("POST", "/templates"),
                ("PUT", "/templates/{id}"),
                ("PUT", "/templates/{id}/draft"),
            )
        ),
        Route("POST", "/templates/{id}/publish", after=categories.correct_warnings),
        Route("POST", "/templates/{id}/rollback", after=categories.correct_warnings),
        Route("POST", "/templates/{id}/duplicate", after=categories.correct_warnings),
    ]
