#define _GNU_SOURCE
#include "CLinux.h"

#include <fcntl.h>
#include <sys/ioctl.h>

int clinux_terminal_peer(int master) {
    // Unlock the terminal, as unlockpt(3) does. A new one is locked, so no other process can have opened it yet.
    int locked = 0;
    if (ioctl(master, TIOCSPTLCK, &locked) < 0) return -1;
    return ioctl(master, TIOCGPTPEER, O_RDWR | O_NOCTTY | O_CLOEXEC);
}

int clinux_terminal_control(int fd) { return ioctl(fd, TIOCSCTTY, 0); }

int clinux_terminal_resize(int fd, uint16_t columns, uint16_t rows) {
    struct winsize size = {.ws_row = rows, .ws_col = columns};
    return ioctl(fd, TIOCSWINSZ, &size);
}
