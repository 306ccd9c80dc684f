#ifndef SWARM_CISAL_SHIM_H
#define SWARM_CISAL_SHIM_H

#include <isa-l/igzip_lib.h>

// Swift gets only an opaque pointer: it would import the decoder's tables element by element.

/// The bytes read and written by one call. `status` is negative for corrupt data.
struct inflater_step {
    unsigned int read;
    unsigned int written;
    int status;
    int is_finished;
};

/// The size of a decoder's state, which must be aligned to 64 bytes. It allocates nothing else.
static inline unsigned long inflater_size(void) { return sizeof(struct inflate_state); }

/// Starts a deflate stream, also after a previous one. Tracks the CRC-32 of the output.
static inline void inflater_begin(void *inflater) {
    struct inflate_state *state = inflater;
    isal_inflate_init(state);
    state->crc_flag = ISAL_GZIP_NO_HDR;
}

static inline struct inflater_step inflater_run(
    void *inflater, const void *input, unsigned int input_size, void *output, unsigned int output_size) {
    struct inflate_state *state = inflater;
    state->next_in = (uint8_t *)input;
    state->avail_in = input_size;
    state->next_out = output;
    state->avail_out = output_size;
    int status = isal_inflate(state);
    struct inflater_step step = {
        input_size - state->avail_in, output_size - state->avail_out, status, state->block_state == ISAL_BLOCK_FINISH};
    return step;
}

static inline uint32_t inflater_checksum(const void *inflater) { return ((const struct inflate_state *)inflater)->crc; }

/// Takes the bytes that were read past the end of the stream, the first in the lowest bits. Returns their count, at
/// most 8.
static inline unsigned int inflater_take_rest(void *inflater, uint64_t *bytes) {
    struct inflate_state *state = inflater;
    unsigned int bits = state->read_in_length > 0 ? (unsigned int)state->read_in_length : 0;
    *bytes = state->read_in >> bits % 8;
    state->read_in = 0;
    state->read_in_length = 0;
    return bits / 8;
}

#endif
