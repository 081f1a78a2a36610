#include "schema/identity.h"
#include "base/containers/map.h"
#include <stdlib.h>

enum { STEPS_PER_REFERENCE = 10 };

/* Sorts references by name. References with the same name keep their order, because only the first one
 * counts. */
static int compare_names(const void *left, const void *right)
{
    const struct reference *a = *(struct reference *const *)left, *b = *(struct reference *const *)right;

    return slice_cmp(a->name, b->name) ?: (a > b) - (a < b);
}

static const struct reference **sort_by_name(struct schema_work *w, const struct references *all)
{
    const struct reference **sorted = arena_array(w->arena, const struct reference *, all->n);

    for (int i = 0; i < all->n; i++)
        sorted[i] = &all->v[i];
    if (all->n > 1)
        qsort(sorted, (size_t)all->n, sizeof(*sorted), compare_names);
    return sorted;
}

static bool are_same_references(struct schema_work *w, const struct references *one,
                                const struct references *other)
{
    if (one->n != other->n || !schema_step(w, (int64_t)one->n * STEPS_PER_REFERENCE))
        return false;
    const struct reference **a = sort_by_name(w, one);
    const struct reference **b = sort_by_name(w, other);

    for (int i = 0; i < one->n; i++)
        if (!slice_eq(a[i]->name, b[i]->name) || !slice_eq(a[i]->subject, b[i]->subject) ||
            a[i]->version != b[i]->version)
            return false;
    return true;
}

static bool print_alike(struct schema_work *w, const struct schema *one, const struct schema *other,
                        enum schema_style style)
{
    struct bytes a = {.heap = w->arena->heap}, b = {.heap = w->arena->heap};
    const bool are_equal = one->format->print(w, one, style, &a) &&
                           other->format->print(w, other, style, &b) &&
                           slice_eq(bytes_slice(&a), bytes_slice(&b));

    bytes_drop(&a);
    bytes_drop(&b);
    return are_equal;
}

bool schema_is_same(struct schema_work *w, const struct schema_identity *posted,
                    const struct schema_identity *stored, bool normalizes)
{
    const struct schema *a = posted->schema, *b = stored->schema;
    const struct schema_format *format = a->format;
    bool is_same;

    if (format != b->format)
        return false;
    if (!are_same_references(w, &posted->references, &stored->references))
        is_same = format == &avro_format && posted->references.n == 0 && print_alike(w, a, b, SCHEMA_INLINED);
    else if (format->is_same)
        is_same = format->is_same(w, a, b, normalizes);
    else
        is_same = print_alike(w, a, b, normalizes ? SCHEMA_NORMALIZED : SCHEMA_CANONICAL);
    return is_same && !w->exceeded;
}

/* The hashes of the references are added, because a sum doesn't depend on their order. The lowest bit is set
 * if there are references, so that the hash 0 means that there are none. */
struct schema_summary schema_summarize(enum schema_type type, const struct references *all, uint64_t seed)
{
    uint64_t sum = 0;

    each (reference, *all)
        sum += map_hash(map_hash(seed + (uint64_t)reference->version, reference->name), reference->subject);
    return (struct schema_summary){type, sum | (all->n > 0)};
}

bool schema_may_be_same(struct schema_summary posted, struct schema_summary stored)
{
    const bool may_be_inlined = posted.type == SCHEMA_AVRO && posted.references_hash == 0;

    return posted.type == stored.type && (posted.references_hash == stored.references_hash || may_be_inlined);
}
