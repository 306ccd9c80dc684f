"""share_peer.py FOLDER: mounts a FUSE file system that imitates NFS with `root_squash`.

Its only directory belongs to user 1000, and denies access to root.
"""

import ctypes
import errno
import os
import struct
import sys

LOOKUP, FORGET, GETATTR, STATFS, FLUSH, INIT, OPENDIR, READDIR, RELEASEDIR = 1, 2, 3, 17, 25, 26, 27, 28, 29
ACCESS, INTERRUPT, DESTROY, BATCH_FORGET = 34, 36, 38, 42
ANSWERS = {
    INIT: struct.pack("<4I2H2I2H8I", 7, 31, 0, 0, 12, 9, 131072, 1, *[0] * 10),
    GETATTR: struct.pack("<QII6Q10I", 0, 0, 0, 1, *[0] * 8, 0o40700, 2, 1000, 1000, 0, 4096, 0),
    STATFS: bytes(80),
    OPENDIR: bytes(16),
} | dict.fromkeys((FLUSH, READDIR, RELEASEDIR, ACCESS, DESTROY), b"")

device = os.open("/dev/fuse", os.O_RDWR)
options = b"fd=%d,rootmode=40000,user_id=0,group_id=0,allow_other" % device
if ctypes.CDLL(None).mount(b"nas", sys.argv[1].encode(), b"fuse", 0, options):
    sys.exit("cannot mount")
while True:
    _, opcode, number, _, user = struct.unpack_from("<IIQQI", os.read(device, 1 << 21))
    if opcode in (FORGET, INTERRUPT, BATCH_FORGET):
        continue
    if user == 0 and opcode in (LOOKUP, OPENDIR, ACCESS):
        error, answer = errno.EACCES, b""
    elif opcode in ANSWERS:
        error, answer = 0, ANSWERS[opcode]
    else:
        error, answer = errno.ENOENT if opcode == LOOKUP else errno.ENOSYS, b""
    os.write(device, struct.pack("<IiQ", 16 + len(answer), -error, number) + answer)
