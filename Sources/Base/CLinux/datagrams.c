#define _GNU_SOURCE
#include "CLinux.h"

#include <arpa/inet.h>
#include <errno.h>
#include <netinet/in.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <sys/uio.h>

// The headers are reused between calls, except for the fields that the kernel writes.
struct clinux_datagrams {
    struct mmsghdr received[CLINUX_DATAGRAMS], sent[CLINUX_DATAGRAMS];
    struct iovec questions[CLINUX_DATAGRAMS], answers[CLINUX_DATAGRAMS];
    struct sockaddr_in senders[CLINUX_DATAGRAMS];
    unsigned waiting;
    uint8_t question_bytes[CLINUX_DATAGRAMS][CLINUX_QUESTION_BYTES];
    uint8_t answer_bytes[CLINUX_DATAGRAMS][CLINUX_ANSWER_BYTES];
};

struct clinux_datagrams *clinux_datagrams_make(void) {
    struct clinux_datagrams *batch = calloc(1, sizeof *batch);
    if (batch == NULL) return NULL;
    for (int i = 0; i < CLINUX_DATAGRAMS; i++) {
        batch->questions[i] = (struct iovec){batch->question_bytes[i], CLINUX_QUESTION_BYTES};
        batch->answers[i] = (struct iovec){batch->answer_bytes[i], 0};
        batch->received[i].msg_hdr = (struct msghdr){
            .msg_name = &batch->senders[i], .msg_namelen = sizeof batch->senders[i], .msg_iov = &batch->questions[i],
            .msg_iovlen = 1};
        batch->sent[i].msg_hdr = (struct msghdr){.msg_namelen = sizeof batch->senders[i], .msg_iov = &batch->answers[i],
                                                 .msg_iovlen = 1};
    }
    return batch;
}

void clinux_datagrams_free(struct clinux_datagrams *batch) { free(batch); }

int clinux_datagrams_receive(struct clinux_datagrams *batch, int fd) {
    int count;
    do count = recvmmsg(fd, batch->received, CLINUX_DATAGRAMS, MSG_DONTWAIT, NULL);
    while (count < 0 && errno == EINTR);
    for (int i = 0; i < count; i++) batch->received[i].msg_hdr.msg_namelen = sizeof batch->senders[i];
    batch->waiting = 0;
    return count;
}

const uint8_t *clinux_datagrams_question(const struct clinux_datagrams *batch, int index, size_t *count) {
    *count = batch->received[index].msg_len;
    return batch->question_bytes[index];
}

void clinux_datagrams_sender(const struct clinux_datagrams *batch, int index, uint32_t *address, uint16_t *port) {
    *address = ntohl(batch->senders[index].sin_addr.s_addr);
    *port = ntohs(batch->senders[index].sin_port);
}

uint8_t *clinux_datagrams_room(struct clinux_datagrams *batch) {
    return batch->waiting < CLINUX_DATAGRAMS ? batch->answer_bytes[batch->waiting] : NULL;
}

void clinux_datagrams_answer(struct clinux_datagrams *batch, int index, size_t count) {
    if (batch->waiting == CLINUX_DATAGRAMS) return;
    batch->answers[batch->waiting].iov_len = count;
    batch->sent[batch->waiting].msg_hdr.msg_name = &batch->senders[index];
    batch->waiting++;
}

void clinux_datagrams_send(struct clinux_datagrams *batch, int fd) {
    unsigned done = 0;
    while (done < batch->waiting) {
        int count = sendmmsg(fd, batch->sent + done, batch->waiting - done, MSG_DONTWAIT | MSG_NOSIGNAL);
        if (count > 0) {
            done += (unsigned)count;
        } else if (errno == EAGAIN || errno == ENOBUFS) {
            break;
        } else if (errno != EINTR) {
            // Skip only the datagram that failed.
            done++;
        }
    }
    batch->waiting = 0;
}
