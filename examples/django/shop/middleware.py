"""The response while Tidings is down."""

from django.http import HttpRequest, HttpResponse
from django.utils.deprecation import MiddlewareMixin

from tidings_client import Unavailable


class OutageMiddleware(MiddlewareMixin):
    """Asks the customer to try again. The views that call Tidings are safe to repeat."""

    def process_exception(self, _: HttpRequest, error: Exception) -> HttpResponse | None:
        """Turn `Unavailable` into a 503, and leave other errors to Django."""
        if isinstance(error, Unavailable):
            return HttpResponse("Please try again in a minute.", status=503)
        return None
