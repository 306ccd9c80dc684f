"""Runs commands, and waits for conditions."""

import os
import signal
import subprocess
import time
from collections.abc import Callable
from datetime import UTC, datetime
from pathlib import Path
from typing import Any

# Limit for a command or a condition, which normally takes seconds.
TIMEOUT_SECONDS = int(os.environ.get("WAIT_SECONDS", "120"))
POLL_SECONDS = 0.25


class Fault(AssertionError):
    """The product has not done what its manual says."""


def eventually(check: Callable[[], Any], seconds: float = TIMEOUT_SECONDS) -> Any:
    """Repeats a check until none of its assertions or commands fails, and returns its value."""
    deadline = time.monotonic() + seconds
    while True:
        try:
            return check()
        except AssertionError as fault:
            if time.monotonic() > deadline:
                raise Fault(f"still after {seconds} s: {fault}") from None
        time.sleep(POLL_SECONDS)


def wait_for(
    what: str, condition: Callable[[], Any], shown: Callable[[], object] = str, seconds: float = TIMEOUT_SECONDS
) -> Any:
    """Returns the condition's first true value. An exception ends the wait; `shown` explains a timeout."""
    deadline = time.monotonic() + seconds
    while not (value := condition()):
        if time.monotonic() > deadline:
            raise Fault(f"not within {seconds} s: {what}\n{shown()}")
        time.sleep(0.1)
    return value


def past_moment() -> str:
    """A time for `--at`, between earlier and later backups. It waits, because backups are dated to the second."""
    moment = datetime.now(UTC)
    wait_for("the next second", lambda: int(time.time()) > moment.timestamp())
    return moment.isoformat()


def last_crashes() -> str:
    """The kernel's lines about the last crashes, which have the faulting thread and its instruction."""
    lines = subprocess.run(["dmesg"], capture_output=True, text=True, errors="replace", check=False).stdout.splitlines()
    return "\n".join([line for line in lines if "segfault" in line or "traps:" in line or "Code:" in line][-4:])


def run(
    *command: object,
    must_succeed: bool = True,
    input: str = "",
    stderr: int = subprocess.STDOUT,
    cwd: Path | None = None,
    seconds: float = TIMEOUT_SECONDS,
    **environment: str,
) -> subprocess.CompletedProcess[str]:
    """Runs a command, by default with both of its streams in `stdout`."""
    program, *arguments = map(str, command)
    words = " ".join([Path(program).name, *(word for word in arguments if "/" not in word and word != "-H")])
    try:
        result = subprocess.run(
            [program, *arguments],
            **({"input": input} if input else {"stdin": subprocess.DEVNULL}),
            stdout=subprocess.PIPE,
            stderr=stderr,
            text=True,
            check=False,
            errors="replace",
            cwd=cwd,
            timeout=seconds,
            env=os.environ | environment,
        )
    except subprocess.TimeoutExpired as error:
        output = (error.stdout or b"")[-400:] + (error.stderr or b"")[-400:]
        raise Fault(f"`{words}` has not ended after {seconds} s: {output!r}") from None
    if result.returncode == -signal.SIGSEGV and Path(program).name == "swarmctl":
        raise Fault(f"`{words}` has crashed: {result.stdout[-600:]}{last_crashes()}")
    if must_succeed and result.returncode != 0:
        raise Fault(f"`{words}` exits with {result.returncode}: {result.stdout[-600:]}{(result.stderr or '')[-900:]}")
    return result
