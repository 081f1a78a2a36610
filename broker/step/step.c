#include "broker/step/step.h"
#include "base/check.h"
#include "proto/stored_record.h"

/* A step copies, compresses, writes and applies each record, so a record is charged at several times its size. */
enum { RECORD_COST = 8 };

void step_effects_init(struct step_effects *fx, struct heap *heap)
{
    *fx = (struct step_effects){.producer = {.id = -1, .epoch = -1}};
    list_init(&fx->responses);
    list_init(&fx->responses_committed);
    list_init(&fx->again);
    arena_init(&fx->arena, heap, SIZE_MAX);
    bytes_init(&fx->scratch, heap);
}

void step_effects_reset(struct step_effects *fx)
{
    ASSERT(list_empty(&fx->responses) && list_empty(&fx->responses_committed) && list_empty(&fx->again));
    fx->records.n = 0;
    fx->tasks.n = 0;
    fx->producer = (struct step_producer){.id = -1, .epoch = -1};
    fx->no_memory_for = SLICE_NULL;
    fx->allowance = NULL;
    arena_reset(&fx->arena);
}

void step_effects_drop(struct step_effects *fx)
{
    step_effects_reset(fx);
    vector_drop(fx->arena.heap, &fx->records);
    vector_drop(fx->arena.heap, &fx->tasks);
    bytes_drop(&fx->scratch);
    arena_drop(&fx->arena);
}

void step_add_record(struct step_effects *fx, const struct proto_record *row, const void *key,
                     int value_version, const void *value, int64_t wall_ms)
{
    struct batch_record *r = vector_add(fx->arena.heap, &fx->records);

    *r = stored_record(row, key, value_version, value, &fx->arena, &fx->scratch);
    r->timestamp = wall_ms;
    allowance_count(fx->allowance, RECORD_COST * (r->key.len + r->value.len));
}

void step_fail(struct step_effects *fx, void (*refuse)(struct step_request *r, enum err err), enum err err)
{
    list_each (it, &fx->responses_committed)
        refuse(container_of(it, struct step_request, link), err);
    list_take(&fx->responses, &fx->responses_committed);
    fx->records.n = 0;
}
