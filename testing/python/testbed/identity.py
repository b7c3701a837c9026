"""An identity provider in this process: signing keys, client credentials, and OpenID Connect's code flow with PKCE."""

import base64
import hashlib
import html
import http.server
import json
import secrets
import subprocess
import threading
import time
from collections.abc import Callable, Mapping
from pathlib import Path
from urllib.parse import parse_qsl, urlencode, urlsplit

CLIENT_ID, CLIENT_SECRET = "console", "a+secret"
# Browsers reach the login page by this name, so that its redirect comes from another site.
BROWSER_HOST = "provider.test"


def base64url(data: bytes) -> str:
    return base64.urlsafe_b64encode(data).rstrip(b"=").decode()


def openssl(*words: str | Path, given: bytes = b"") -> bytes:
    return subprocess.run(["openssl", *words], input=given, capture_output=True, check=True, timeout=120).stdout


class IdentityProvider(http.server.ThreadingHTTPServer):
    """Its login page has a link for each of `users`. Client credentials get a token for the user "service"."""

    def __init__(self, key: Path, add_cleanup: Callable[..., None]) -> None:
        super().__init__(("127.0.0.1", 0), ProviderHandler)
        self.key = key
        self.url = f"http://127.0.0.1:{self.server_port}"
        self.browser_url = f"http://{BROWSER_HOST}:{self.server_port}"
        self.users: list[str] = []
        self.token_seconds = 3600
        # By code: the user, and the parameters of the login page.
        self.codes: dict[str, tuple[str, dict[str, str]]] = {}
        # The user of each unused refresh token.
        self.refresh_tokens: dict[str, str] = {}
        self.refreshes = 0
        self.token_requests = 0
        # Requests for tokens hang while it is cleared.
        self.is_responding = threading.Event()
        self.is_responding.set()
        openssl("genrsa", "-out", key, "2048")
        threading.Thread(target=self.serve_forever, daemon=True).start()
        add_cleanup(self.server_close)
        add_cleanup(self.shutdown)

    def key_set(self) -> dict[str, object]:
        modulus = bytes.fromhex(openssl("rsa", "-in", self.key, "-noout", "-modulus").decode().partition("=")[2])
        return {"keys": [{"kty": "RSA", "kid": "1", "use": "sig", "n": base64url(modulus), "e": "AQAB"}]}

    def token(self, user: str = "service", audience: str = "kafka") -> str:
        now = int(time.time())
        claims = {"sub": user, "iss": self.url, "aud": audience, "iat": now, "exp": now + self.token_seconds,
                  "scope": "all"}
        text = ".".join(base64url(json.dumps(part).encode()) for part in ({"alg": "RS256", "kid": "1"}, claims))
        return f"{text}.{base64url(openssl('dgst', '-sha256', '-sign', self.key, given=text.encode()))}"

    def login_link(self, user: str, asked: dict[str, str]) -> str:
        code = secrets.token_hex()
        self.codes[code] = (user, asked)
        return f"{asked['redirect_uri']}?{urlencode({'code': code, 'state': asked['state']})}"

    def redeem(self, form: Mapping[str, str]) -> str | None:
        """The user of a code or of a refresh token. Each works once."""
        if form["grant_type"] == "refresh_token":
            self.refreshes += 1
            return self.refresh_tokens.pop(form["refresh_token"], None)
        user, asked = self.codes.pop(form["code"], ("", {}))
        challenge = base64url(hashlib.sha256(form["code_verifier"].encode()).digest())
        is_same = (asked.get("code_challenge"), asked.get("redirect_uri")) == (challenge, form["redirect_uri"])
        return user if is_same else None


class ProviderHandler(http.server.BaseHTTPRequestHandler):
    server: IdentityProvider

    def respond(self, body: Mapping[str, object] | str, status: int = 200) -> None:
        data = (body if isinstance(body, str) else json.dumps(body)).encode()
        self.send_response(status)
        self.send_header("Content-Type", "text/html" if isinstance(body, str) else "application/json")
        self.send_header("Content-Length", str(len(data)))
        self.end_headers()
        self.wfile.write(data)

    def do_GET(self) -> None:
        provider, target = self.server, urlsplit(self.path)
        if target.path == "/.well-known/openid-configuration":
            self.respond({"issuer": provider.url, "authorization_endpoint": f"{provider.browser_url}/login",
                          "token_endpoint": f"{provider.url}/token"})
        elif target.path == "/login":
            asked = dict(parse_qsl(target.query))
            self.respond("".join(f'<a href="{html.escape(provider.login_link(user, asked))}">{html.escape(user)}</a> '
                                 for user in provider.users))
        else:
            self.respond(provider.key_set())

    def do_POST(self) -> None:
        provider = self.server
        form = dict(parse_qsl(self.rfile.read(int(self.headers["Content-Length"])).decode()))
        provider.token_requests += 1
        provider.is_responding.wait()
        response = {"token_type": "Bearer", "expires_in": provider.token_seconds}
        if form["grant_type"] == "client_credentials":
            self.respond({**response, "access_token": provider.token()})
            return
        client = base64.b64encode(urlencode({CLIENT_ID: CLIENT_SECRET}).replace("=", ":").encode()).decode()
        user = provider.redeem(form) if self.headers["Authorization"] == f"Basic {client}" else None
        if user is None:
            self.respond({"error": "invalid_grant"}, 400)
            return
        refresh_token = secrets.token_hex()
        provider.refresh_tokens[refresh_token] = user
        self.respond({**response, "access_token": provider.token(user), "refresh_token": refresh_token})

    def log_message(self, format: str, *args: object) -> None:
        """Keeps the test's output clean."""
