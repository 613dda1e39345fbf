"""The worker's side: render, send, record."""

import json
import os
from functools import cache
from smtplib import SMTPException

from celery import Celery, Task
from content import SENDER
from django.core.mail import EmailMultiAlternatives, get_connection
from django.core.mail.backends.base import BaseEmailBackend
from django.db import connection
from django.template import Context, Engine

app = Celery("peer", broker=os.environ["PEER_BROKER"])
app.conf.update(
    task_ignore_result=True,
    # What is accepted is with the broker, and what a killed worker had in hand is sent by another one.
    broker_transport_options={"confirm_publish": True},
    task_acks_late=True,
    worker_prefetch_multiplier=50,
    # Celery opens a connection to PostgreSQL for each task unless it is told how many may share one.
    CELERY_DB_REUSE_MAX=1_000_000,
)

_engine = Engine()
_sources = json.loads(os.environ["PEER_EMAIL"])
_subject, _text, _html = (_engine.from_string(_sources[name]) for name in ("subject", "text", "html"))


@app.task(bind=True, max_retries=5)
def send_email(task: Task, notification_id: str, address: str, variables: dict[str, str]) -> None:
    plain, marked_up = Context(variables, autoescape=False), Context(variables)
    email = EmailMultiAlternatives(_subject.render(plain), _text.render(plain), SENDER, [address])
    email.attach_alternative(_html.render(marked_up), "text/html")
    try:
        mail_server().send_messages([email])
    except (OSError, SMTPException) as error:
        mail_server.cache_clear()
        raise task.retry(exc=error, countdown=2**task.request.retries) from error
    with connection.cursor() as cursor:
        cursor.execute(
            "update notification set status = 'sent', updated_at = now() where id = %s", [notification_id]
        )


@cache
def mail_server() -> BaseEmailBackend:
    """The process's connection, which is kept: by default Django opens one for each email."""
    server = get_connection()
    server.open()
    return server
