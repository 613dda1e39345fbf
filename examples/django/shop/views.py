"""A customer's life, from signing up to deleting the account. Tidings knows each customer by `user.pk`."""

from datetime import timedelta

from django.conf import settings
from django.contrib import messages
from django.contrib.auth import login, logout
from django.contrib.auth.decorators import login_required
from django.contrib.auth.models import Group, User
from django.core import signing
from django.db import transaction
from django.http import Http404, HttpRequest, HttpResponse, HttpResponseForbidden, JsonResponse
from django.shortcuts import redirect, render
from django.views.decorators.http import require_GET, require_POST

from shop.forms import AddressForm, SignupForm
from shop.newsletters import NEWSLETTERS
from tidings_client import tidings

CONFIRMED = "confirmed"
"""The group of the customers who have confirmed their address."""
LINK_HOURS = 24


@require_GET
def shop(request: HttpRequest) -> HttpResponse:
    """Show the form for signing up, or the account with the bell."""
    context = {
        "form": SignupForm(),
        "confirmed": _is_confirmed(request.user),
        "newsletters": NEWSLETTERS,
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


@require_POST
@login_required
def change_address(request: HttpRequest) -> HttpResponse:
    """Send a link to a new address. Until it is opened, all other emails go to the old one."""
    if not _is_confirmed(request.user):
        return HttpResponseForbidden("Please confirm your address first.")
    form = AddressForm(request.POST)
    if form.is_valid():
        _send_link(request, form.cleaned_data["email"])
        messages.success(request, "We are sending a link to your new address.")
    else:
        messages.error(request, form.errors["email"][0])
    return redirect("/")


@require_GET
@login_required
def confirm(request: HttpRequest) -> HttpResponse:
    """Confirm the first address or a new one, and welcome a new customer.

    The link needs the customer's session, because mail scanners also open links.
    """
    user = request.user
    try:
        address = _get_signer(user).unsign_object(
            request.GET.get("token", ""), max_age=timedelta(hours=LINK_HOURS)
        )
    except signing.BadSignature:
        return HttpResponseForbidden("This link has expired, or belongs to another account.")
    if User.objects.exclude(pk=user.pk).filter(username__iexact=address).exists():
        return HttpResponseForbidden("This address already has an account.")
    tidings.identify(user.pk, email=address, confirmed=True)
    user.username = address
    user.email = address
    user.save()
    if not _is_confirmed(user):
        to = {"external_id": user.pk}
        variables = {"name": user.first_name, "link": request.build_absolute_uri("/")}
        tidings.send(to, "welcome", variables, request_id=f"welcome-{user.pk}", also=["inbox"])
        group, _ = Group.objects.get_or_create(name=CONFIRMED)
        user.groups.add(group)
    return redirect("/")


@require_POST
@login_required
def subscribe(request: HttpRequest, newsletter: str) -> HttpResponse:
    """Subscribe to a newsletter. Only the owner of an address may do that."""
    if newsletter not in NEWSLETTERS:
        raise Http404
    if not _is_confirmed(request.user):
        return HttpResponseForbidden("Please confirm your address first.")
    if tidings.subscribe(newsletter, request.user.pk).obstacle:
        messages.warning(request, "You have subscribed, but our emails cannot reach you. Please contact us.")
    else:
        messages.success(request, "You have subscribed.")
    return redirect("/")


@require_POST
@login_required
def unsubscribe(request: HttpRequest, newsletter: str) -> HttpResponse:
    """Leave one newsletter, as the link in each of its emails does."""
    if newsletter not in NEWSLETTERS:
        raise Http404
    tidings.unsubscribe(newsletter, request.user.pk)
    messages.success(request, "You have unsubscribed.")
    return redirect("/")


@require_POST
@login_required
def delete_account(request: HttpRequest) -> HttpResponse:
    """Erase the customer in Tidings, and then here. After an outage, the customer can thus try again."""
    user = request.user
    goodbye = tidings.send(
        {"external_id": user.pk, "email": user.email, "confirmed": False},
        request_id=f"goodbye-{user.pk}",
        category="transactional",
        subject="Goodbye",
        text="We have deleted your account.",
    )
    confirmed_addresses = [user.email] if _is_confirmed(user) else []
    tidings.erase(user.pk, addresses=confirmed_addresses, unsubscribe=True, after=goodbye)
    user.delete()
    logout(request)
    return redirect("/")


def _is_confirmed(user: User) -> bool:
    return user.groups.filter(name=CONFIRMED).exists()


def _get_signer(user: User) -> signing.TimestampSigner:
    """The signer of a customer's links, which stop working when the address changes."""
    return signing.TimestampSigner(salt=f"confirm:{user.pk}:{user.email}")


def _ask_to_confirm(request: HttpRequest) -> None:
    user = request.user
    tidings.identify(user.pk, name=user.first_name, email=user.email)
    _send_link(request, user.email)


def _send_link(request: HttpRequest, address: str) -> None:
    user = request.user
    link = request.build_absolute_uri(f"/confirm?token={_get_signer(user).sign_object(address)}")
    variables = {"name": user.first_name, "link": link, "valid_hours": LINK_HOURS}
    to = {"external_id": user.pk, "email": address, "confirmed": False}
    # Each call is meant to send a new link, so it has no `request_id`.
    tidings.send(to, "email-verification", variables, priority="critical")
