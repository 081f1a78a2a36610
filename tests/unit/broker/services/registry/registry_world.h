/* The registry's core with a log in memory, for unit tests and fuzz_registry. Texts of JSON may have ' for ".
 * Memory: all that is returned lasts until registry_world_drop(), which asserts that the core frees everything. */
#pragma once
#include "broker/services/registry/state/registry.h"
#include "proto/schema/Registry.h"

struct logged_record {
    struct slice key, value, owner;
};

struct registry_world {
    size_t memory_max;     /* set it before registry_world_init() */
    enum err append_error; /* of the next appends */
    struct heap *heap, *core_heap;
    struct arena arena;
    struct accounts *accounts;
    struct registry *core;
    struct step_effects fx;
    VECTOR(struct logged_record) log;
    struct RegistryResponse out; /* the last one */
};

void registry_world_init(struct registry_world *w);
void registry_world_drop(struct registry_world *w);
struct slice registry_world_json(struct registry_world *w, const char *text);     /* NULL: a null slice */
enum err registry_world_append(struct registry_world *w, struct logged_record r); /* as another registry */

/* These return the status. */
int registry_world_step(struct registry_world *w, struct RegistryRequest in);
int registry_world_request(struct registry_world *w,
                           struct RegistryRequest in); /* takes both steps of a registration */

/* Compacts the first n records, purges their tombstones, and loads the log again. Asserts that clients see no difference. */
void registry_world_compact(struct registry_world *w, int n);
/* All versions, such as "a:1=7 (a:2=8) ": subject, number and id; in brackets if soft-deleted. */
const char *registry_world_versions(struct registry_world *w);
/* A request that a broker might send, with the subjects a, b and c. */
struct RegistryRequest registry_world_any_request(struct registry_world *w, uint64_t choices);

#define REQUEST(w, op, ...)                                                                                  \
    registry_world_request(w, (struct RegistryRequest){.operation = REGISTRY_##op, __VA_ARGS__})
#define REGISTER(w, name, schema, ...)                                                                       \
    REQUEST(w, REGISTER, .subject = SLICE(name), .text = SLICE(schema), __VA_ARGS__)
#define DELETE(w, name, ...) REQUEST(w, DELETE, .subject = SLICE(name), __VA_ARGS__)
