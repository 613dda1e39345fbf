"""The pages of the shop. The password pages come with Django."""

from django.contrib import admin
from django.urls import include, path

from shop import views

urlpatterns = [
    path("", views.shop),
    path("inbox-token", views.inbox_token),
    path("signup", views.signup),
    path("send-link", views.send_link),
    path("confirm", views.confirm),
    path("change-address", views.change_address),
    path("subscribe/<newsletter>", views.subscribe),
    path("unsubscribe/<newsletter>", views.unsubscribe),
    path("delete-account", views.delete_account),
    path("accounts/", include("django.contrib.auth.urls")),
    path("admin/", admin.site.urls),
]
