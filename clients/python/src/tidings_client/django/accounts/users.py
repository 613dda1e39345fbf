"""Stores and erases the accounts of django-allauth.

Django imports this module before any model can be imported, so the functions import allauth themselves.
"""

from django.db import router, transaction
from django.db.models import Model, QuerySet
from msgspec import structs

from tidings_client.answers import ErasureResult
from tidings_client.django.addresses import MAX_NAME_CHARS
from tidings_client.django.backend import get_default_client
from tidings_client.errors import Refused
from tidings_client.options import UserChanges, UserName
from tidings_client.users import LastNotification

MAX_ERASED_ADDRESSES = 20
"""The gateway's limit for one erasure."""


def identify(user: Model) -> None:
    """Store a user's name and address in Tidings, once the transaction is committed.

    Django only logs an error of that call, because the site's own change is stored by then.
    """
    from allauth.account.utils import user_email  # noqa: PLC0415 - see the module

    external_id = user.pk
    email = user_email(user)
    details: UserChanges = {"email": email}
    if email:
        details["confirmed"] = email.lower() in _list_verified_addresses(user)
    # An empty name would clear the stored one, which may be that of a merged guest.
    if hasattr(user, "get_full_name") and (name := user.get_full_name()):
        details["name"] = name[:MAX_NAME_CHARS]
    database = _find_database(user)

    def store_unless_deleted() -> None:
        # The same transaction may have erased the account since.
        if QuerySet(user.__class__, using=database).filter(pk=external_id).exists():
            get_default_client().identify(external_id, **details)

    transaction.on_commit(store_unless_deleted, using=database, robust=True)


def delete_account(user: Model, *, after: LastNotification | None = None) -> ErasureResult:
    """Delete a user, erase the account in Tidings, and stop the person's newsletters.

    To say goodbye first, give the result of `send_mail` or of `tidings.send` as `after`. If you have
    merged the account into another one, nothing is erased, because the data now belongs to that account.

    A rollback does not undo the erasure. An unverified address may be a stranger's, so its guest stays. To
    remove an abandoned sign-up, call `tidings.erase(user.pk, addresses=[])` and `user.delete()` instead.

    Raises:
        TidingsError: Tidings has not confirmed the erasure. The user is not deleted, and can try again.
    """
    external_id = user.pk
    # An unverified address may be a stranger's, whose data must stay.
    addresses = _list_verified_addresses(user)
    # The erasure comes last, because only the deletion can be rolled back.
    with transaction.atomic(using=_find_database(user)):
        user.delete()
        try:
            return _erase_account(external_id, addresses, after)
        except BaseException:
            user.pk = external_id  # a rollback restores only the row
            raise


def _erase_account(
    external_id: UserName, addresses: list[str], after: LastNotification | None
) -> ErasureResult:
    first, further = addresses[:MAX_ERASED_ADDRESSES], addresses[MAX_ERASED_ADDRESSES:]
    try:
        result = get_default_client().erase(external_id, addresses=first, unsubscribe=True, after=after)
    except Refused as error:
        if error.code == "merged_user":
            return ErasureResult(erased=[])
        # Django accepts addresses such as `admin@localhost`, at which Tidings cannot have a guest.
        rejected = {fault.field for fault in error.errors}
        valid = [one for index, one in enumerate(addresses) if f"$.addresses[{index}]" not in rejected]
        if valid == addresses:
            raise
        return _erase_account(external_id, valid, after)
    if not further:
        return result
    erased = dict.fromkeys([*result.erased, *_erase_account(external_id, further, after).erased])
    return structs.replace(result, erased=list(erased))


def _list_verified_addresses(user: Model) -> list[str]:
    from allauth.account.models import EmailAddress  # noqa: PLC0415 - see the module

    verified = EmailAddress.objects.using(_find_database(user)).filter(user_id=user.pk, verified=True)
    return [one.email.lower() for one in verified]


def _find_database(user: Model) -> str:
    """The database that stores the user. A replica may not have a confirmation yet."""
    # `request.user` is a proxy, whose `type` is not the model.
    return str(router.db_for_write(user.__class__, instance=user))
