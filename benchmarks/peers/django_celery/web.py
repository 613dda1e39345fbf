"""The entrance: the user and a row, a task, 202. Gunicorn serves `application`."""

import json
from uuid import uuid4

from django.core.wsgi import get_wsgi_application
from django.db import connection
from django.http import HttpRequest, JsonResponse
from django.urls import path
from django.views.decorators.http import require_POST
from django_celery.tasks import send_email

# By hand, since the ORM would take longer for the same. An unchanged user costs no write.
_ACCEPT = """
with stored as (
    insert into person select %(external_id)s, %(email)s, %(name)s
    where not exists (select from person where (id, email, name) = (%(external_id)s, %(email)s, %(name)s))
    on conflict (id) do update set email = excluded.email, name = excluded.name
)
insert into notification (id, request_id, user_id, channel, template_id, variables)
values (%(id)s, %(request_id)s, %(external_id)s, %(channel)s, %(template_id)s, %(variables)s)
on conflict (request_id) do nothing
"""


@require_POST
def notify(request: HttpRequest) -> JsonResponse:
    wanted = json.loads(request.body)
    notification_id, to = str(uuid4()), wanted.pop("to")
    row = wanted | to | {"id": notification_id, "variables": json.dumps(wanted["variables"])}
    with connection.cursor() as cursor:
        cursor.execute(_ACCEPT, row)
    send_email.delay(notification_id, to["email"], wanted["variables"] | {"name": to["name"]})
    return JsonResponse({"id": notification_id, "status": "accepted"}, status=202)


urlpatterns = [path("v1/notifications", notify)]
application = get_wsgi_application()
