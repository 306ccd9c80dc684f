"""What test_guides.py shares with other scenarios."""

import os
from collections.abc import Sequence

from harness import IMAGE, LabCase
from harness.guides import follow, read_page

# The reader's application. Version 3 crashes, and version 4 never becomes ready.
SHOP = f"""
FROM {IMAGE}
ARG VERSION
WORKDIR /app
COPY --chmod=755 manage serve ./
RUN echo "shop, version $VERSION" >/www/index.html && if [ $VERSION != 4 ]; then echo ok >/www/ready; fi
RUN echo orders >/www/admin
ENV VERSION=$VERSION
EXPOSE 80
CMD ["./serve"]
"""
SERVE = """#!/bin/sh
[ "$VERSION" != 3 ] || { echo "error: DATABASE_URL is not set" >&2; exit 1; }
trap 'exit 0' TERM
echo "listening on port 80"
httpd -f -p 80 -h /www &
wait
"""
MANAGE = """#!/bin/sh
case $1 in
migrate) echo "applied 2 migrations" ;;
report) echo "report sent" ;;
reindex) echo "indexed 120 products" ;;
*) echo "unknown command: $1" >&2 && exit 1 ;;
esac
"""
# The pages' public images and what they print, with the lab's in their place.
PUBLIC_IMAGES = (
    ("nginx:alpine", "shop-web:1"),
    ("<h1>Welcome to nginx!</h1>", "shop, version 1"),
    ("/docker-entrypoint.sh: Configuration complete; ready for start up", "listening on port 80"),
    ("traefik/whoami", "shop-web:2"),
    ("Hostname: 5f0c2a7d91be", "shop, version 2"),
)


class GuideCase(LabCase):
    managers, workers = 1, 1

    @classmethod
    def setUpClass(cls) -> None:
        super().setUpClass()
        context = cls.bed.work / "shop"
        context.mkdir()
        for name, text in {"Dockerfile": SHOP, "serve": SERVE, "manage": MANAGE}.items():
            (context / name).write_text(text)
        for version in "1234":
            options = ("--push", "-t", f"shop-web:{version}", "--build-arg", f"VERSION={version}")
            cls.lab.on("n1", "build", *options, str(context))

    def follow(self, page: str, *replacements: tuple[str, str], sections: Sequence[str] = ()) -> None:
        self.addCleanup(self.swarmctl, "stack", "rm", "shop")
        steps = read_page(page, [("192.0.2.11", self.bed.address("n1")), *replacements], sections)
        follow(steps, self.folder, self.variables())

    def variables(self) -> dict[str, str]:
        return os.environ | {"PATH": f"{self.programs}:{os.environ['PATH']}", "SWARM_HOST": self.bed.socket()}
