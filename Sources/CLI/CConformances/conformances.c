// An index of the program's protocol conformances. Swift's runtime scans all 14,000 records for each new pair of type and
// protocol, which is a third of a short command's time.
//
// The linker's --wrap sends the runtime's lookups here. The index answers only for types that inherit nothing and have no
// record for the protocol, or a single unconditional one; the runtime answers the rest. All Swift code must be linked statically.
// The layouts are those of Swift's stable ABI, and Tests/scripts/conformances.py compares the answers with the runtime's.
#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>

// The first three fields are offsets from their own addresses.
struct conformance {
    int32_t protocol, type, witnesses;
    uint32_t flags;
};

struct metadata {
    uintptr_t kind;
};

struct descriptor {
    uint32_t flags;
    int32_t parent, name, accessor, fields;
    // Only classes have this field. It is 0 for a root class.
    int32_t superclass;
};

enum {
    KIND_CLASS = 0,
    KIND_STRUCT = 0x200,
    KIND_ENUM = 0x201,
    KIND_OPTIONAL = 0x202,
    KIND_EXISTENTIAL = 0x303,
    // Types imported from C lack this flag: they have several descriptors, which the runtime compares by name.
    DESCRIPTOR_IS_UNIQUE = 1 << 6,
    TYPE_IS_INDIRECT = 1 << 3,
    TYPE_IS_NO_DESCRIPTOR = 3 << 4,
    IS_RETROACTIVE = 1 << 6,
    HAS_RESILIENT_WITNESSES = 1 << 16,
    HAS_GENERIC_WITNESSES = 1 << 17,
    // Any other flag, such as a condition or an actor's isolation, needs the runtime.
    PLAIN_FLAGS = TYPE_IS_INDIRECT | IS_RETROACTIVE | HAS_RESILIENT_WITNESSES | HAS_GENERIC_WITNESSES,
};

extern const int32_t __start_swift5_protocol_conformances[], __stop_swift5_protocol_conformances[];
const struct descriptor *swift_getTypeContextDescriptor(const struct metadata *);
const void *swift_getWitnessTable(const struct conformance *, const void *type, const void *const *conditions);
const void *__real_swift_conformsToProtocol(const void *type, const void *protocol);
const void *__real_swift_conformsToProtocolWithExecutionContext(const void *type, const void *protocol, void *context);

// A hash table with linear probing, at most half full. A slot has a record's number from 1, or 0 if it is free.
// It is complete before a second thread starts. While it is NULL, the runtime answers everything.
static uint32_t *slots;
static size_t slot_mask;

static const void *follow(const int32_t *field, int32_t offset, bool is_indirect) {
    if (offset == 0) return NULL;
    const void *target = (const void *)((uintptr_t)field + (uintptr_t)(intptr_t)offset);
    return is_indirect ? *(const void *const *)target : target;
}

static const struct conformance *record(uint32_t number) {
    const int32_t *field = &__start_swift5_protocol_conformances[number - 1];
    return follow(field, *field, false);
}

static const void *protocol_of(const struct conformance *found) {
    return follow(&found->protocol, found->protocol & ~1, found->protocol & 1);
}

static const void *type_of(const struct conformance *found) {
    return follow(&found->type, found->type, found->flags & TYPE_IS_INDIRECT);
}

static size_t first_slot(const void *type, const void *protocol) {
    return (((uintptr_t)type * 31 + (uintptr_t)protocol) * UINT64_C(0x9e3779b97f4a7c15) >> 32) & slot_mask;
}

__attribute__((constructor)) static void build_index(void) {
    size_t count = (size_t)(__stop_swift5_protocol_conformances - __start_swift5_protocol_conformances);
    while (slot_mask < 2 * count) slot_mask = 2 * slot_mask + 1;
    uint32_t *table = calloc(slot_mask + 1, sizeof *table);
    if (!table) return;
    for (uint32_t number = 1; number <= count; number++) {
        const struct conformance *found = record(number);
        if (!found || found->flags & TYPE_IS_NO_DESCRIPTOR) {
            free(table);
            return;
        }
        size_t slot = first_slot(type_of(found), protocol_of(found));
        while (table[slot]) slot = (slot + 1) & slot_mask;
        table[slot] = number;
    }
    slots = table;
}

// Returns the descriptor that every record which applies to the type must name, or NULL if there may be several.
static const void *sole_descriptor(const struct metadata *type, const void *protocol) {
    // An existential conforms only if its protocol conforms to itself, as Error does.
    if (type->kind == KIND_EXISTENTIAL) return protocol;
    bool is_value = type->kind == KIND_STRUCT || type->kind == KIND_ENUM || type->kind == KIND_OPTIONAL;
    if (!is_value && type->kind != KIND_CLASS) return NULL;
    const struct descriptor *descriptor = swift_getTypeContextDescriptor(type);
    if (!descriptor || !(descriptor->flags & DESCRIPTOR_IS_UNIQUE)) return NULL;
    return is_value || !descriptor->superclass ? descriptor : NULL;
}

// Returns false if the runtime must answer. Otherwise sets the witness table, or NULL if the type does not conform.
static bool look_up(const struct metadata *type, const void *protocol, const void **witnesses) {
    const void *descriptor = sole_descriptor(type, protocol);
    if (!slots || !descriptor) return false;
    const struct conformance *match = NULL;
    for (size_t slot = first_slot(descriptor, protocol); slots[slot]; slot = (slot + 1) & slot_mask) {
        const struct conformance *found = record(slots[slot]);
        if (type_of(found) != descriptor || protocol_of(found) != protocol) continue;
        if (match || found->flags & ~PLAIN_FLAGS || type->kind == KIND_EXISTENTIAL) return false;
        match = found;
    }
    *witnesses = match ? swift_getWitnessTable(match, type, NULL) : NULL;
    return true;
}

const void *__wrap_swift_conformsToProtocol(const void *type, const void *protocol) {
    const void *witnesses;
    return look_up(type, protocol, &witnesses) ? witnesses : __real_swift_conformsToProtocol(type, protocol);
}

// The runtime uses this name for the same function when it resolves an associated type.
const void *__wrap_swift_conformsToProtocolCommon(const void *type, const void *protocol) {
    return __wrap_swift_conformsToProtocol(type, protocol);
}

const void *__wrap_swift_conformsToProtocolWithExecutionContext(const void *type, const void *protocol, void *context) {
    const void *witnesses;
    if (look_up(type, protocol, &witnesses)) return witnesses;
    return __real_swift_conformsToProtocolWithExecutionContext(type, protocol, context);
}
