"""What the programs need of a distribution, and what they say if it is too old."""

import re

from harness import IMAGE, LabCase, eventually

# Tells its version, and refuses every configuration.
OLD_HAPROXY = """
#include <stdio.h>
int main(int count, char **words) {
    puts(count == 2 ? "HAProxy version 2.4.24-0ubuntu0.22.04.1 2023/10/31" : "[ALERT] unknown keyword");
    return count != 2;
}
"""


class OlderSystems(LabCase):
    budget_seconds = 40

    def test_the_programs_need_no_more_than_glibc_2_34(self) -> None:
        for program in ("swarmd", "swarmctl"):
            headers = self.execute("objdump", "-p", self.programs / program).stdout
            self.assertLessEqual(max(map(int, re.findall(r"GLIBC_2\.(\d+)", headers))), 34, program)
            self.assertNotIn("GLIBC_ABI_", headers)

    def test_an_old_haproxy_is_named_with_its_remedy(self) -> None:
        # swarmd starts HAProxy by a descriptor, which a script's interpreter could not open.
        self.execute("clang", "-o", "haproxy", self.write("haproxy.c", OLD_HAPROXY))
        self.on("n1", "mount", "--bind", self.folder, "/usr/local/sbin")
        route = {"host": "shop.test", "port": 80, "certificate": "none"}
        self.deploy({"services": {"web": {"image": IMAGE, "command": "httpd -f", "x-http": [route]}}}, "--detach")
        remedy = r"haproxy 2\.4 is too old.*add-apt-repository"
        eventually(lambda: self.assertRegex(self.swarmctl("http", "ls", must_succeed=False).output, remedy))
