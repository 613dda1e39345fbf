"""A shop that welcomes new customers, and tells the followers of a product about comments.

It needs `pip install ../../clients/python fastapi itsdangerous uvicorn`.
Set it up with `python app.py` and `tidings templates push`. Start it with `uvicorn app:app`.
"""

import asyncio
import os
from pathlib import Path
from typing import Annotated, Any
from uuid import uuid4

from fastapi import Depends, FastAPI, HTTPException, Request
from fastapi.responses import HTMLResponse, JSONResponse
from pydantic import BaseModel
from starlette.middleware.sessions import SessionMiddleware

from tidings_client import Refused, Unavailable
from tidings_client.aio import tidings

PAGE = Path(__file__).with_name("shop.html").read_text("utf-8")
TIDINGS_URL = os.environ.get("TIDINGS_URL", "http://127.0.0.1:8000")

app = FastAPI()
app.add_middleware(SessionMiddleware, os.environ.get("SECRET_KEY", "only for this example"))


class Person(BaseModel):
    """A new customer."""

    email: str
    name: str


class Comment(BaseModel):
    """A comment on a product."""

    text: str


def signed_in(request: Request) -> str:
    """The shop's own id of the customer."""
    if "customer" not in request.session:
        raise HTTPException(401)
    return request.session["customer"]


Customer = Annotated[str, Depends(signed_in)]


@app.get("/")
async def shop() -> HTMLResponse:
    """Show the page with the bell."""
    return HTMLResponse(PAGE.replace("{{ tidings }}", TIDINGS_URL))


@app.get("/inbox-token")
async def inbox_token(customer: Customer) -> dict[str, Any]:
    """Return a token that opens the inbox and the preferences of the customer who is signed in."""
    return await tidings.inbox_token(customer, preferences=True)


@app.post("/signup", status_code=201)
async def signup(person: Person, request: Request) -> dict[str, str]:
    """Sign the customer in, and send the welcome."""
    customer = uuid4().hex
    variables = {"name": person.name, "link": "https://example.com/start"}
    await tidings.identify(customer, name=person.name, email=person.email)
    to = {"external_id": customer}
    await tidings.send(to, "welcome", variables, request_id=f"welcome-{customer}", also=["inbox"])
    request.session["customer"] = customer
    return {"welcome": person.name}


@app.post("/products/{product}/comments", status_code=201)
async def add_comment(product: str, comment: Comment, customer: Customer) -> dict[str, int | None]:
    """Tell the followers of the product, except the author, who follows it from now on."""
    comment_id = uuid4().hex  # stands in for the id from your database
    topic = f"product:{product}"
    await tidings.change_followers(topic, add=[customer])
    variables = {"product": product, "text": comment.text}
    accepted = await tidings.send_to_followers(
        topic, "product-comment", variables, request_id=f"comment-{comment_id}", actor=customer
    )
    return {"told": accepted.recipients}


@app.post("/products/{product}/follow", status_code=204)
async def follow(product: str, customer: Customer) -> None:
    """Follow the product. Only this choice ends a mute, and a new comment does not."""
    await tidings.change_followers(f"product:{product}", add=[customer])
    await tidings.unmute(customer, f"product:{product}")


@app.post("/products/{product}/mute", status_code=204)
async def mute(product: str, customer: Customer) -> None:
    """Stop notifications about the product, as the link in each email does."""
    await tidings.mute(customer, f"product:{product}")


@app.exception_handler(Refused)
async def refused(_: Request, error: Refused) -> JSONResponse:
    """Return the reason why the request was rejected, such as an invalid address."""
    return JSONResponse({"error": str(error)}, 422)


@app.exception_handler(Unavailable)
async def unavailable(_request: Request, _error: Unavailable) -> JSONResponse:
    """Ask the customer to try again while Tidings is down."""
    return JSONResponse({"error": "Please try again in a minute."}, 503)


async def set_up() -> None:
    """Store the category of comments. Those that stay unread for 30 seconds go into one email."""
    async with tidings:
        await tidings.put_category(
            "product-comments",
            "Comments on products",
            digest={"template_id": "product-comments", "every": "30s", "per_topic": True},
        )


if __name__ == "__main__":
    asyncio.run(set_up())
