"""The pages of a Django site that others wrote."""

from django.conf.urls.i18n import i18n_patterns
from django.contrib.auth.views import PasswordResetConfirmView
from django.urls import include, path


class NewPasswordView(PasswordResetConfirmView):
    pass


urlpatterns = [
    path("accounts/", include("allauth.urls")),
    path("own/", include("django.contrib.auth.urls")),
    path("renamed/<uidb64>/<token>", NewPasswordView.as_view()),
    *i18n_patterns(path("staff/", include(("django.contrib.auth.urls", "staff")))),
]
