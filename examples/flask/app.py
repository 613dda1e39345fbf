"""A shop that welcomes new customers by email and in its own inbox.

It needs `pip install ../../clients/python flask`. Start it with `flask run`.
"""

import os
from typing import Any
from uuid import uuid4

from flask import Flask, abort, render_template, request, session

from tidings_client import Refused, Unavailable, tidings

TIDINGS_URL = os.environ.get("TIDINGS_URL", "http://127.0.0.1:8000")

app = Flask(__name__)
app.secret_key = os.environ.get("SECRET_KEY", "only for this example")


@app.get("/")
def shop() -> str:
    """Show the page with the bell."""
    return render_template("shop.html", tidings=TIDINGS_URL)


@app.get("/inbox-token")
def inbox_token() -> dict[str, Any]:
    """Return a token that opens the inbox of the customer who is signed in."""
    if "customer" not in session:
        abort(401)
    return tidings.inbox_token(session["customer"])


@app.post("/signup")
def signup() -> tuple[dict[str, str], int]:
    """Sign a customer with this `email` and `name` in, and send the welcome."""
    person = request.form
    customer = uuid4().hex
    variables = {"name": person["name"], "link": "https://example.com/start"}
    tidings.identify(customer, name=person["name"], email=person["email"])
    to = {"external_id": customer}
    tidings.send(to, "welcome", variables, request_id=f"welcome-{customer}", also=["inbox"])
    session["customer"] = customer
    return {"welcome": person["name"]}, 201


@app.errorhandler(Refused)
def refused(error: Refused) -> tuple[dict[str, str], int]:
    """Return the reason why the request was rejected, such as an invalid address."""
    return {"error": str(error)}, 422


@app.errorhandler(Unavailable)
def unavailable(_: Unavailable) -> tuple[dict[str, str], int]:
    """Ask the customer to try again while Tidings is down."""
    return {"error": "Please try again in a minute."}, 503
