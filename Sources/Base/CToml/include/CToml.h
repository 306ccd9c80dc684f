// A C interface to toml++, which is compiled into this target from its headers.
#pragma once

#include <stddef.h>

#ifdef __cplusplus
extern "C" {
#endif

typedef enum { CTOML_STRING, CTOML_OTHER_VALUE, CTOML_TABLE, CTOML_ARRAY, CTOML_END, CTOML_ERROR } ctoml_kind;

typedef struct {
    ctoml_kind kind;
    // Empty in an array.
    const char *key;
    // The value, or the error's description.
    const char *text;
    size_t text_bytes;
    // The position of an error, from 1. Columns count Unicode scalars.
    size_t line, column;
} ctoml_event;

// Reports one error, or the values in the order of the text. The members of a table or array follow it, up to CTOML_END.
void ctoml_read(const char *text, size_t bytes, void *context, void (*report)(void *context, ctoml_event event));

#ifdef __cplusplus
}
#endif
