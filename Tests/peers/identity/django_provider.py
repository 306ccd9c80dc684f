"""django_provider.py ADDRESS PORT CLIENT SECRET REDIRECT_URL PASSWORD: Django OAuth Toolkit as a provider at /o, with
the user grace of the group shop. It reads tls.pem, tls.key and signing.key in the current folder."""

import ssl
import sys
from pathlib import Path

import django
from django.conf import settings

ADDRESS, PORT, CLIENT, SECRET, REDIRECT_URL, PASSWORD = sys.argv[1:]
PAGES = {"registration/login.html": "<form method=post>{% csrf_token %}{{ form }}<button>Log in</button></form>"}

settings.configure(
    SECRET_KEY=SECRET, ALLOWED_HOSTS=[ADDRESS], ROOT_URLCONF=__name__, STATIC_URL="/static/",
    DATABASES={"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": "django.db"}},
    INSTALLED_APPS=[f"django.contrib.{name}" for name in ("auth", "contenttypes", "sessions")] + ["oauth2_provider"],
    MIDDLEWARE=["django.middleware.common.CommonMiddleware", "django.contrib.sessions.middleware.SessionMiddleware",
                "django.contrib.auth.middleware.AuthenticationMiddleware"],
    TEMPLATES=[{"BACKEND": "django.template.backends.django.DjangoTemplates",
                "OPTIONS": {"loaders": [("django.template.loaders.locmem.Loader", PAGES)]}}],
    OAUTH2_PROVIDER={
        "OIDC_ENABLED": True, "OIDC_RSA_PRIVATE_KEY": Path("signing.key").read_text(), "PKCE_REQUIRED": True,
        "SCOPES": {name: name for name in ("openid", "profile", "groups")},
        "OAUTH2_VALIDATOR_CLASS": f"{__name__}.Validator"})
django.setup()

# These modules need the settings.
from django.contrib.auth import models, views  # noqa: E402
from django.core import management, wsgi  # noqa: E402
from django.core.servers import basehttp  # noqa: E402
from django.urls import include, path  # noqa: E402
from oauth2_provider.models import Application  # noqa: E402
from oauth2_provider.oauth2_validators import OAuth2Validator  # noqa: E402


class Validator(OAuth2Validator):
    """Has the groups only in the userinfo, and only with their scope."""

    def get_additional_claims(self, request):
        return {"preferred_username": request.user.username}

    def get_userinfo_claims(self, request):
        groups = {"groups": [group.name for group in request.user.groups.all()]} if "groups" in request.scopes else {}
        return super().get_userinfo_claims(request) | groups


urlpatterns = [path("o/", include("oauth2_provider.urls")), path("accounts/login/", views.LoginView.as_view())]

management.call_command("migrate", verbosity=0)
models.User.objects.create_user("grace", password=PASSWORD).groups.create(name="shop")
Application.objects.create(
    client_id=CLIENT, client_secret=SECRET, client_type="confidential", authorization_grant_type="authorization-code",
    redirect_uris=REDIRECT_URL, algorithm="RS256", skip_authorization=True)

server = basehttp.ThreadedWSGIServer((ADDRESS, int(PORT)), basehttp.WSGIRequestHandler)
server.base_environ["HTTPS"] = "on"
context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
context.load_cert_chain("tls.pem", "tls.key")
server.socket = context.wrap_socket(server.socket, server_side=True, do_handshake_on_connect=False)
server.set_app(wsgi.get_wsgi_application())
server.serve_forever()
