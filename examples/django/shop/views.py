"""A customer's life, from signing up to deleting the account. Tidings knows each customer by `user.pk`."""

from datetime import timedelta

from django.conf import settings
from django.contrib import messages
from django.contrib.auth import login, logout
from django.contrib.auth.decorators import login_required
from django.contrib.auth.models import Group, User
from django.core import signing
from django.db import transaction
from django.http import HttpRequest, HttpResponse, HttpResponseForbidden, JsonResponse
from django.shortcuts import redirect, render
from django.views.decorators.http import require_GET, require_POST

from shop.forms import SignupForm
from tidings_client import Refused, tidings

ADDRESS_STAYS = (
    "We have deleted your account. You never confirmed your address, so we may still have emails that we "
    "sent to it. Ask us to delete them."
)
CONFIRMED = "confirmed"
"""The group of the customers who have confirmed their address."""
LINK_HOURS = 24
NEWSLETTER = "newsletter"


@require_GET
def shop(request: HttpRequest) -> HttpResponse:
    """Show the form for signing up, or the account with the bell."""
    context = {
        "form": SignupForm(),
        "confirmed": _is_confirmed(request.user),
        "tidings": settings.TIDINGS_URL,
    }
    return render(request, "shop.html", context)


@require_GET
def inbox_token(request: HttpRequest) -> JsonResponse:
    """Return a token that opens the inbox of the customer who is signed in."""
    if not request.user.is_authenticated:
        return JsonResponse({"error": "Sign in first"}, status=401)
    return JsonResponse(tidings.inbox_token(request.user.pk))


@require_POST
@transaction.atomic
def signup(request: HttpRequest) -> HttpResponse:
    """Store a customer, and ask them to confirm their address."""
    form = SignupForm(request.POST)
    if not form.is_valid():
        return render(request, "shop.html", {"form": form}, status=422)
    login(request, form.save())
    # With `robust`, Django only logs an outage. The account exists, and can ask for the link again.
    transaction.on_commit(lambda: _ask_to_confirm(request), robust=True)
    return redirect("/")


@require_POST
@login_required
def send_link(request: HttpRequest) -> HttpResponse:
    """Send a new link to confirm the address."""
    _ask_to_confirm(request)
    messages.success(request, "We are sending you a new link.")
    return redirect("/")


@require_GET
@login_required
def confirm(request: HttpRequest) -> HttpResponse:
    """Confirm the address, and welcome the customer.

    The link needs the customer's session, because mail scanners also open links.
    """
    user = request.user
    try:
        signed = signing.loads(
            request.GET.get("token", ""), salt="confirm", max_age=timedelta(hours=LINK_HOURS)
        )
    except signing.BadSignature:
        signed = None
    if signed != [user.pk, user.email]:
        return HttpResponseForbidden("This link has expired, or belongs to another account.")
    if not _is_confirmed(user):
        tidings.identify(user.pk, email=user.email, confirmed=True)
        to = {"external_id": user.pk}
        variables = {"name": user.first_name, "link": request.build_absolute_uri("/")}
        tidings.send(to, "welcome", variables, request_id=f"welcome-{user.pk}", also=["inbox"])
        group, _ = Group.objects.get_or_create(name=CONFIRMED)
        user.groups.add(group)
    return redirect("/")


@require_POST
@login_required
def subscribe(request: HttpRequest) -> HttpResponse:
    """Subscribe to the newsletter. Only the owner of an address may do that."""
    if not _is_confirmed(request.user):
        return HttpResponseForbidden("Please confirm your address first.")
    if tidings.subscribe(NEWSLETTER, request.user.pk).obstacle:
        messages.warning(request, "You have subscribed, but our emails cannot reach you. Please contact us.")
    else:
        messages.success(request, "You have subscribed.")
    return redirect("/")


@require_POST
@login_required
def unsubscribe(request: HttpRequest) -> HttpResponse:
    """Leave the newsletter, as the link in each of its emails does."""
    tidings.unsubscribe(NEWSLETTER, request.user.pk)
    messages.success(request, "You have unsubscribed.")
    return redirect("/")


@require_POST
@login_required
def delete_account(request: HttpRequest) -> HttpResponse:
    """Erase the customer in Tidings, and then here. After an outage, the customer can thus try again."""
    user = request.user
    try:
        # `erase` does not remove a subscriber at an unconfirmed address.
        tidings.unsubscribe(NEWSLETTER, user.pk)
    except Refused as refused:
        if refused.code != "unknown_user":  # after an outage, Tidings may not have the account
            raise
    if _is_confirmed(user):
        goodbye = tidings.send(
            {"external_id": user.pk},
            request_id=f"goodbye-{user.pk}",
            category="transactional",
            subject="Goodbye",
            text="We have deleted your account.",
        )
        tidings.erase(user.pk, addresses=[user.email], after=goodbye)
    else:
        # The address may be a stranger's, so its own history stays.
        tidings.erase(user.pk)
        messages.warning(request, ADDRESS_STAYS)
    user.delete()
    logout(request)
    return redirect("/")


def _is_confirmed(user: User) -> bool:
    return user.groups.filter(name=CONFIRMED).exists()


def _ask_to_confirm(request: HttpRequest) -> None:
    user = request.user
    tidings.identify(user.pk, name=user.first_name, email=user.email)
    token = signing.dumps([user.pk, user.email], salt="confirm")
    link = request.build_absolute_uri(f"/confirm?token={token}")
    variables = {"name": user.first_name, "link": link, "valid_hours": LINK_HOURS}
    # Each call is meant to send a new link, so it has no `request_id`.
    tidings.send({"external_id": user.pk}, "email-verification", variables, priority="critical")
