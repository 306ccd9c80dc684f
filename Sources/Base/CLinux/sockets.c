#define _GNU_SOURCE
#include "CLinux.h"

#include <arpa/inet.h>
#include <errno.h>
#include <fcntl.h>
#include <linux/sockios.h>
#include <netinet/in.h>
#include <sched.h>
#include <stdlib.h>
#include <string.h>
#include <sys/ioctl.h>
#include <sys/socket.h>
#include <sys/time.h>
#include <sys/uio.h>
#include <unistd.h>

// Returns the length of the socket address; 0 if the text is not an IP address.
static socklen_t parse(const char *text, uint16_t port, struct sockaddr_storage *storage) {
    memset(storage, 0, sizeof *storage);
    struct sockaddr_in *v4 = (struct sockaddr_in *)storage;
    if (inet_pton(AF_INET, text, &v4->sin_addr) == 1) {
        v4->sin_family = AF_INET;
        v4->sin_port = htons(port);
        return sizeof *v4;
    }
    struct sockaddr_in6 *v6 = (struct sockaddr_in6 *)storage;
    if (inet_pton(AF_INET6, text, &v6->sin6_addr) == 1) {
        v6->sin6_family = AF_INET6;
        v6->sin6_port = htons(port);
        return sizeof *v6;
    }
    return 0;
}

static int fail(int fd) {
    int error = errno;
    close(fd);
    errno = error;
    return -1;
}

// Makes the socket IPv6-only, and has datagrams report their destination address.
static int restrict_to_inet6(int fd, int type) {
    int one = 1;
    if (setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &one, sizeof one) < 0) return -1;
    return type == SOCK_DGRAM ? setsockopt(fd, IPPROTO_IPV6, IPV6_RECVPKTINFO, &one, sizeof one) : 0;
}

static int bind_socket(const char *address, uint16_t port, int type, int is_inet6_alone) {
    struct sockaddr_storage storage;
    socklen_t length = parse(address, port, &storage);
    if (length == 0) {
        errno = EINVAL;
        return -1;
    }
    int fd = socket(storage.ss_family, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) return -1;
    int one = 1;
    // Lets a restarted listener rebind at once, even with old connections in TIME_WAIT.
    if (type == SOCK_STREAM && setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one) < 0) return fail(fd);
    if (is_inet6_alone && restrict_to_inet6(fd, type) < 0) return fail(fd);
    if (bind(fd, (struct sockaddr *)&storage, length) < 0) return fail(fd);
    if (type == SOCK_STREAM && listen(fd, 128) < 0) return fail(fd);
    return fd;
}

int clinux_inet_bind(const char *address, uint16_t port, int type) { return bind_socket(address, port, type, 0); }

int clinux_inet6_bind(const char *address, uint16_t port, int type) { return bind_socket(address, port, type, 1); }

// The destination and source address for a reply.
struct caller {
    struct sockaddr_in6 sender;
    struct in6_pktinfo called;
};
_Static_assert(sizeof(struct caller) == CLINUX_CALLER_BYTES, "the bytes of a caller");

ssize_t clinux_inet6_receive(int fd, void *bytes, size_t capacity, uint8_t *caller) {
    struct caller found;
    memset(&found, 0, sizeof found);
    struct iovec part = {bytes, capacity};
    union {
        struct cmsghdr header;
        char bytes[CMSG_SPACE(sizeof(struct in6_pktinfo))];
    } control;
    struct msghdr message = {.msg_name = &found.sender, .msg_namelen = sizeof found.sender, .msg_iov = &part,
                             .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof control};
    ssize_t count = recvmsg(fd, &message, 0);
    if (count < 0) return -1;
    for (struct cmsghdr *item = CMSG_FIRSTHDR(&message); item != NULL; item = CMSG_NXTHDR(&message, item)) {
        if (item->cmsg_level == IPPROTO_IPV6 && item->cmsg_type == IPV6_PKTINFO) {
            memcpy(&found.called, CMSG_DATA(item), sizeof found.called);
        }
    }
    // Do not pin the reply to the receiving interface, unless the address is link-local. Its route may use another one.
    if (!IN6_IS_ADDR_LINKLOCAL(&found.called.ipi6_addr)) found.called.ipi6_ifindex = 0;
    found.sender.sin6_flowinfo = 0;
    memcpy(caller, &found, sizeof found);
    return count;
}

ssize_t clinux_inet6_answer(int fd, const void *bytes, size_t count, const uint8_t *caller) {
    struct caller asked;
    memcpy(&asked, caller, sizeof asked);
    struct iovec part = {(void *)bytes, count};
    union {
        struct cmsghdr header;
        char bytes[CMSG_SPACE(sizeof(struct in6_pktinfo))];
    } control;
    memset(&control, 0, sizeof control);
    control.header.cmsg_level = IPPROTO_IPV6;
    control.header.cmsg_type = IPV6_PKTINFO;
    control.header.cmsg_len = CMSG_LEN(sizeof asked.called);
    memcpy(CMSG_DATA(&control.header), &asked.called, sizeof asked.called);
    struct msghdr message = {.msg_name = &asked.sender, .msg_namelen = sizeof asked.sender, .msg_iov = &part,
                             .msg_iovlen = 1, .msg_control = &control, .msg_controllen = sizeof control};
    return sendmsg(fd, &message, MSG_NOSIGNAL);
}

int clinux_inet_connect(const char *address, uint16_t port, int type) {
    struct sockaddr_storage storage;
    socklen_t length = parse(address, port, &storage);
    if (length == 0) {
        errno = EINVAL;
        return -1;
    }
    int fd = socket(storage.ss_family, type | SOCK_CLOEXEC | SOCK_NONBLOCK, 0);
    if (fd < 0) return -1;
    if (connect(fd, (struct sockaddr *)&storage, length) < 0 && errno != EINPROGRESS) return fail(fd);
    return fd;
}

int clinux_own_network_namespace(void) {
    int fd = socket(AF_INET, SOCK_DGRAM | SOCK_CLOEXEC, 0);
    if (fd < 0) return -1;
    int own = ioctl(fd, SIOCGSKNS);
    if (own < 0) return fail(fd);
    close(fd);
    return own;
}

int clinux_inet_connect_beside(int neighbour, const char *address, uint16_t port, int type) {
    int there = ioctl(neighbour, SIOCGSKNS);
    if (there < 0) return -1;
    int here = clinux_own_network_namespace();
    if (here < 0) return fail(there);
    int fd = setns(there, CLONE_NEWNET) < 0 ? -1 : clinux_inet_connect(address, port, type);
    int error = errno;
    // Switching back should never fail. If it did, the thread would open everything in the wrong namespace.
    if (setns(here, CLONE_NEWNET) < 0) abort();
    close(there);
    close(here);
    errno = error;
    return fd;
}

ssize_t clinux_inet_send(int fd, const void *bytes, size_t count, uint32_t address, uint16_t port) {
    struct sockaddr_in receiver = {.sin_family = AF_INET, .sin_port = htons(port), .sin_addr.s_addr = htonl(address)};
    return sendto(fd, bytes, count, MSG_NOSIGNAL, (struct sockaddr *)&receiver, sizeof receiver);
}

int clinux_inet_port(int fd) {
    struct sockaddr_storage storage;
    socklen_t length = sizeof storage;
    if (getsockname(fd, (struct sockaddr *)&storage, &length) < 0) return -1;
    if (storage.ss_family == AF_INET6) return ntohs(((struct sockaddr_in6 *)&storage)->sin6_port);
    return ntohs(((struct sockaddr_in *)&storage)->sin_port);
}

int clinux_netlink_open(int protocol, int timeout_milliseconds) {
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, protocol);
    if (fd < 0) return -1;
    struct timeval timeout = {timeout_milliseconds / 1000, timeout_milliseconds % 1000 * 1000};
    if (setsockopt(fd, SOL_SOCKET, SO_RCVTIMEO, &timeout, sizeof timeout) < 0) return fail(fd);
    return fd;
}
