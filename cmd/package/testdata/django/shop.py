"""A Django site with the settings of Django's deployment checklist. The version "bad" fails in its views."""

import os

from django.conf import settings
from django.core.wsgi import get_wsgi_application
from django.http import HttpRequest, HttpResponse
from django.urls import path

settings.configure(
    DEBUG=False,
    SECRET_KEY="only for this test",
    ALLOWED_HOSTS=["shop.example.com"],
    SECURE_SSL_REDIRECT=True,
    SECURE_PROXY_SSL_HEADER=("HTTP_X_FORWARDED_PROTO", "https"),
    MIDDLEWARE=["django.middleware.security.SecurityMiddleware", "django.middleware.common.CommonMiddleware"],
    ROOT_URLCONF=__name__,
)


def version(request: HttpRequest) -> HttpResponse:
    if os.environ["VERSION"] == "bad":
        raise RuntimeError("a broken release")
    return HttpResponse(os.environ["VERSION"] + "\n")


urlpatterns = [path("", version), path("health", version)]
application = get_wsgi_application()
