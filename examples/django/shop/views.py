"""The page with the bell, and signing up."""

from functools import partial

from django.conf import settings
from django.contrib.auth import get_user_model, login
from django.db import transaction
from django.http import HttpRequest, HttpResponse, JsonResponse
from django.shortcuts import render
from django.views.decorators.csrf import csrf_exempt
from django.views.decorators.http import require_GET, require_POST

from tidings_client import tidings


@require_GET
def shop(request: HttpRequest) -> HttpResponse:
    """Show the page with the bell."""
    return render(request, "shop.html", {"tidings": settings.TIDINGS_URL})


@require_GET
def inbox_token(request: HttpRequest) -> JsonResponse:
    """Return a token that opens the inbox of the customer who is signed in."""
    if not request.user.is_authenticated:
        return JsonResponse({"error": "Sign in first"}, status=401)
    return JsonResponse(tidings.inbox_token(request.user.get_username()))


@csrf_exempt
@require_POST
@transaction.atomic
def signup(request: HttpRequest) -> JsonResponse:
    """Store a customer with `email`, `name` and `password`. Send the welcome after the commit."""
    email, name = request.POST["email"], request.POST["name"]
    user = get_user_model().objects.create_user(email, email, request.POST["password"], first_name=name)
    login(request, user)
    variables = {"name": name, "link": "https://example.com/start"}
    to = {"external_id": user.get_username()}
    transaction.on_commit(partial(tidings.identify, user.get_username(), name=name, email=email))
    transaction.on_commit(partial(tidings.send, to, "welcome", variables, also=["inbox"]))
    return JsonResponse({"welcome": name}, status=201)
