#include "broker/services/step/step.h"
#include "base/check.h"
#include "proto/stored_record.h"

enum { LISTED_PER_STEP = 256, LIST_GROWTH = 16 };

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
    fx->events.n = 0;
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
    vector_drop(fx->arena.heap, &fx->events);
    bytes_drop(&fx->scratch);
    arena_drop(&fx->arena);
}

void step_add_record(struct step_effects *fx, const struct proto_record *row, const void *key,
                     int value_version, const void *value, int64_t wall_ms)
{
    struct batch_record *r = vector_add(fx->arena.heap, &fx->records);

    *r = stored_record(row, key, value_version, value, &fx->arena, &fx->scratch);
    r->timestamp = wall_ms;
    allowance_count(fx->allowance, STEP_RECORD_COST * (r->key.len + r->value.len));
}

void step_fail(struct step_effects *fx, void (*refuse)(struct step_request *r, enum err err), enum err err)
{
    list_each (it, &fx->responses_committed)
        refuse(container_of(it, struct step_request, link), err);
    list_take(&fx->responses, &fx->responses_committed);
    fx->records.n = 0;
}

void *step_list_next(struct step_request *r, const struct map *items)
{
    struct step_listing *l = &r->listing;

    /* A map with another seed belongs to a coordinator that was loaded anew, so the position is void. */
    if (l->visited == 0)
        l->seed = items->seed;
    l->is_stale = l->seed != items->seed;
    if (l->is_stale || allowance_exceeded(r->arena->allowance))
        return NULL;
    l->continues = ++l->visited % LISTED_PER_STEP == 0;
    return l->continues ? NULL : map_next(items, &l->at);
}

/* An arena doesn't free the memory that an array has outgrown. So the array grows in few large steps, but not
 * far beyond the number of items. */
void *step_list_reserve(struct step_request *r, const struct map *items, void *v, int32_t n, size_t size)
{
    size_t had = (size_t)n, most = max(items->count, had);

    if (had < r->listing.capacity)
        return v;
    r->listing.capacity = (had * LIST_GROWTH < most ? had * LIST_GROWTH : most + had / 8) + LIST_GROWTH;
    void *grown = arena_alloc(r->arena, r->listing.capacity * size);
    return had > 0 ? memcpy(grown, v, had * size) : grown;
}

void step_list_respond(struct step_effects *fx, struct step_request *r,
                       void (*refuse)(struct step_request *r, enum err err))
{
    if (r->listing.is_stale)
        refuse(r, E_COORDINATOR_LOAD_IN_PROGRESS);
    list_add(r->listing.continues ? &fx->responses : &fx->responses_committed, &r->link);
}
