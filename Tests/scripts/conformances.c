// Links in place of the index of conformances, and aborts if one of its answers is not the runtime's.
#define __wrap_swift_conformsToProtocol unchecked
#define __wrap_swift_conformsToProtocolCommon unchecked_common
#define __wrap_swift_conformsToProtocolWithExecutionContext unchecked_with_context
#include "../../Sources/CLI/CConformances/conformances.c"
#undef __wrap_swift_conformsToProtocol
#undef __wrap_swift_conformsToProtocolCommon
#undef __wrap_swift_conformsToProtocolWithExecutionContext
#include <stdio.h>

const void *__real_swift_conformsToProtocolCommon(const void *type, const void *protocol);

static const void *compared(const void *type, const void *protocol, const void *expected) {
    const void *witnesses;
    bool is_known = look_up(type, protocol, &witnesses);
    if (is_known && witnesses != expected) abort();
    fputs(!is_known ? "runtime\n" : witnesses ? "conforms\n" : "lacks\n", stderr);
    return expected;
}

const void *__wrap_swift_conformsToProtocol(const void *type, const void *protocol) {
    return compared(type, protocol, __real_swift_conformsToProtocol(type, protocol));
}

const void *__wrap_swift_conformsToProtocolCommon(const void *type, const void *protocol) {
    return compared(type, protocol, __real_swift_conformsToProtocolCommon(type, protocol));
}

const void *__wrap_swift_conformsToProtocolWithExecutionContext(const void *type, const void *protocol, void *context) {
    return compared(type, protocol, __real_swift_conformsToProtocolWithExecutionContext(type, protocol, context));
}
