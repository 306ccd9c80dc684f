"""What test_memory.py shares with other scenarios."""




def holding(megabytes: int) -> str:
    """A script that keeps memory in use, because nothing reads its pipe."""
    return f"mkfifo /tmp/pipe; exec dd if=/dev/zero bs={megabytes}M count=1 1<>/tmp/pipe"
