"""Debian's glewlwyd as an OpenID Connect provider that signs with ES256, with all its files in one folder."""

import json
import shutil
import sqlite3
import ssl
import urllib.request
from contextlib import closing
from pathlib import Path

from sign_on import CLIENT, SECRET, openssl

SCHEMA = Path("/usr/share/dbconfig-common/data/glewlwyd/install/sqlite3")
SHARED = Path("/usr/share/glewlwyd")
MODULES = {"user": "user", "client": "client", "user_auth_scheme": "scheme", "plugin": "plugin"}
TYPES = {".html": "text/html", ".js": "application/javascript", ".css": "text/css", ".json": "application/json"}


class Glewlwyd:
    """The folder must have the files of `certify`."""

    def __init__(self, folder: Path, address: str, port: int):
        self.folder, self.url = folder, f"https://{address}:{port}"
        self.issuer = f"{self.url}/api/oidc"
        self.command = ["glewlwyd", "--config-file", str(folder / "glewlwyd.conf")]
        with closing(sqlite3.connect(folder / "glewlwyd.db")) as database:
            database.executescript(SCHEMA.read_text())
        # The package's config.json is a link to a folder.
        shutil.copytree(SHARED / "webapp", folder / "webapp", ignore=shutil.ignore_patterns("config.json"))
        shutil.copy(SHARED / "templates/config.json", folder / "webapp")
        settings = {
            "port": port, "bind_address": address, "external_url": self.url, "login_url": "login.html",
            "api_prefix": "api", "log_mode": "console", "log_level": "INFO", "cookie_secure": 1,
            "session_key": "GLEWLWYD", "admin_scope": "g_admin", "profile_scope": "g_profile",
            "hash_algorithm": "SHA512", "static_files_path": f"{folder}/webapp/", "use_secure_connection": True,
            "secure_connection_key_file": f"{folder}/tls.key", "secure_connection_pem_file": f"{folder}/tls.pem",
            "user_middleware_module_path": str(folder / "webapp/img"),
        } | {f"{kind}_module_path": f"/usr/lib/glewlwyd/{name}" for kind, name in MODULES.items()}
        types = ",".join(f'{{extension="{end}" mime_type="{kind}"}}' for end, kind in TYPES.items())
        lines = [f"{name}={json.dumps(value)}" for name, value in settings.items()]
        lines += [f"static_files_mime_types=({types})", f'database={{type="sqlite3" path="{folder}/glewlwyd.db"}}']
        (folder / "glewlwyd.conf").write_text("\n".join(lines) + "\n")
        self.opener = urllib.request.build_opener(
            urllib.request.ProxyHandler({}), urllib.request.HTTPCookieProcessor(),
            urllib.request.HTTPSHandler(context=ssl.create_default_context(cafile=folder / "ca.pem")))

    def call(self, path: str, body: dict | None = None, method: str | None = None) -> dict:
        request = urllib.request.Request(
            f"{self.url}/api/{path}", body and json.dumps(body).encode(), {"Content-Type": "application/json"},
            method=method)
        with self.opener.open(request, timeout=30) as answer:
            return json.loads(answer.read() or "{}")

    def log_in(self) -> None:
        """As the administrator of the package's schema."""
        self.call("auth", {"username": "admin", "password": "password"})

    def set_up(self, redirect_url: str) -> None:
        users = self.call("mod/user/database")
        users["parameters"]["data-format"]["groups"] = {"multiple": True, "read": True, "write": True}
        self.call("mod/user/database", users, "PUT")
        self.call("mod/user/database/reset", method="PUT")
        self.call("scope/openid", {"display_name": "OpenID", "password_required": True, "scheme": {}}, "PUT")
        key = openssl(self.folder, "genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256")
        self.call("mod/plugin/", {"module": "oidc", "name": "oidc", "display_name": "OIDC", "parameters": {
            "iss": self.issuer, "jwt-type": "ecdsa", "jwt-key-size": "256", "key": key.decode(),
            "cert": openssl(self.folder, "pkey -pubout", key).decode(), "jwks-show": True, "oauth-as-iss-id": True,
            "auth-type-code-enabled": True, "pkce-allowed": True, "pkce-required": True, "subject-type": "public",
            "allowed-scope": ["openid"], "email-claim": "mandatory", "access-token-duration": 3600,
            "refresh-token-duration": 3600, "code-duration": 600,
            "claims": [{"name": "groups", "user-property": "groups", "mandatory": True}]}})
        self.call("client/", {
            "client_id": CLIENT, "name": "Swarm", "confidential": True, "client_secret": SECRET, "scope": [],
            "redirect_uri": [redirect_url], "authorization_type": ["code"],
            "token_endpoint_auth_method": ["client_secret_basic"]})

    def add_user(self, name: str, password: str, *groups: str) -> None:
        self.call("user/", {"username": name, "password": password, "email": f"{name}@example.com",
                            "scope": ["openid", "g_profile"], "groups": groups})
