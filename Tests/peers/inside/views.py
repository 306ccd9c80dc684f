"""Compares two records of the probe, and holds their differences against the table in differences.md."""
import ipaddress
import re
from dataclasses import dataclass
from fnmatch import fnmatchcase

PAGE = "Tests/peers/inside/differences.md"
HEAD = "| case | what differs | here |"
# Counters and random numbers, which differ between any two readings.
VARYING = re.compile(r"sysctl\.(fs\.(aio-nr|dentry-state|file-nr|inode-nr|inode-state|quota\..*)"
                     r"|kernel\.(ns_last_pid|pty\.nr|random\.(uuid|entropy_avail))|net\.netfilter\.nf_conntrack_count)")
RANGES = [ipaddress.ip_network(text) for text in ("10.0.0.0/8", "172.16.0.0/12", "192.168.0.0/16", "169.254.0.0/16")]


def normalised(view):
    """Replaces the container's id and the addresses of its networks by their roles. Their ranges and sizes stay."""
    links = {name.removesuffix(".ipv4"): ipaddress.ip_interface(value) for name, value in view.items()
             if re.fullmatch(r"link\.eth\d\.ipv4", name)}

    def role(match):
        address = ipaddress.ip_address(match[1])
        for link in links.values():
            if address in link.network:
                roles = {link.network[0]: "<subnet>", link.network[1]: "<first>", link.ip: "<own>"}
                return roles.get(address, "<neighbour>")
        return match[0]

    def general(text):
        if re.fullmatch("[0-9a-f]{12,}", view["name.host"]):
            text = text.replace(view["name.host"], "<id>")
        return re.sub(r"\b(\d+\.\d+\.\d+\.\d+)(/\d+)?", role, text)

    result = {general(name): general(value) for name, value in view.items() if not VARYING.fullmatch(name)}
    for name, link in links.items():
        result[f"{name}.range"] = " ".join(str(block) for block in RANGES if link.ip in block)
        result[f"{name}.prefix"] = str(link.network.prefixlen)
    return result


@dataclass(frozen=True)
class Difference:
    case: str
    name: str
    docker: str | None
    here: str | None

    def __str__(self):
        return f"{self.case}: `{self.name}` is {self.docker!r:.200} under Docker, and {self.here!r:.200} here"


def differences(case, docker, here):
    """Leaves out those that an exec or a health check shares with the main program."""
    for name in sorted(docker.keys() | here.keys()):
        values = (docker.get(name), here.get(name))
        main = re.sub(r"^(exec|health)\.", "", name)
        if values[0] != values[1] and (main == name or values != (docker.get(main), here.get(main))):
            mark = "no " if name not in here else "extra " if name not in docker else ""
            yield Difference(case, mark + name, *values)


@dataclass(frozen=True)
class Row:
    line: int
    cases: tuple[str, ...]
    # Whether the row is about all other cases.
    is_inverted: bool
    names: tuple[str, ...]

    def matching(self, difference):
        """Returns the patterns of both columns that cover the difference; none if the row does not."""
        cases = [pattern for pattern in self.cases if fnmatchcase(difference.case, pattern)]
        names = [pattern for pattern in self.names if fnmatchcase(difference.name, pattern)]
        return cases + names if names and bool(cases) != self.is_inverted else []


def read_rows(page):
    lines, rows = page.splitlines(), []
    first = lines.index(HEAD) + 2
    for number, line in enumerate(lines[first:], first + 1):
        if not line.startswith("|"):
            break
        cells = line.strip("| ").split(" | ")
        patterns = [tuple(re.findall(r"`([^`]+)`", cell)) for cell in cells[:2]]
        if len(cells) != 3 or not all(patterns):
            raise ValueError(f"{PAGE}:{number}: a row needs cases and what differs, both in backticks, and a reason")
        rows.append(Row(number, patterns[0], cells[0].startswith("not "), patterns[1]))
    return rows


def judge(found, rows, excused):
    """Returns a line for each name that differs without a row, and for each entry that covers no difference."""
    used, unlisted = set(), {}
    for difference in found:
        covering = {(row, pattern) for row in rows for pattern in row.matching(difference)}
        used |= covering
        if not covering:
            unlisted.setdefault(difference.name, []).append(difference)
    faults = [f"{same[0]} (cases: {len(same)}): mend it, or add a row to {PAGE}" for same in unlisted.values()]
    for row in rows:
        names = [name for name in row.names if not name.startswith(excused)]
        cases = row.cases if names and not row.is_inverted else ()
        faults += [f"{PAGE}:{row.line}: `{pattern}` no longer differs: remove it"
                   for pattern in (*cases, *names) if (row, pattern) not in used]
    return faults
